//! The interactive view. Readings, keys and the clock are independent, so a corosync that hangs
//! blocks neither the keyboard nor the expiry of its last reading.

use std::pin::pin;
use std::time::Duration;

use anstyle::Style;
use chrono::{DateTime, Local};
use crossterm::event::{Event, KeyCode, KeyEvent, KeyModifiers};
use futures::{StreamExt, stream};
use rustix::process::Signal;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

use super::summary;
use super::terminal::{self, Size, Terminal};
use crate::model::state::{Quorum, State};
use crate::util::cluster::Cluster;
use crate::util::failure::{Exit, Failure};
use crate::util::line::Line;
use crate::util::log;
use crate::util::node_table::fitted;

/// How long the next reading may be overdue before the state is unknown.
const GRACE: Duration = Duration::from_secs(3);

/// If a reading takes longer, its quorum is read again.
const SLOW: Duration = Duration::from_secs(1);

/// How often the age of the reading is checked.
const TICK: Duration = Duration::from_millis(500);

pub(super) async fn run(cluster: &Cluster, interval: Duration) -> Result<(), Failure> {
    let mut readings = pin!(stream::unfold(Duration::ZERO, |delay| async move {
        sleep(delay).await;
        Some((Box::pin(Reading::take(cluster)).await, interval))
    }));
    let mut continued = signal(SignalKind::from_raw(Signal::CONT.as_raw()))?;
    // `Ending` handles the signals that ask for a clean exit.
    let mut aborted = signal(SignalKind::from_raw(Signal::ABORT.as_raw()))?;
    // The log would scroll the screen, of which only the changed rows are drawn again.
    if terminal::shows_stderr() {
        log::mute();
    }
    let mut terminal = Terminal::open()?;
    let mut events = terminal.events();
    let mut view = View {
        reading: Err(Failure::without_code(Exit::NotThere, "waiting for corosync")),
        max_age: interval.saturating_add(GRACE),
        first_row: 0,
        page: 0,
    };
    loop {
        tokio::select! {
            Some(reading) = readings.next() => match reading {
                Err(failure) if !failure.is_not_there() => return Err(failure),
                reading => view.reading = reading,
            },
            Some(event) = events.recv() => match event? {
                Event::Key(KeyEvent { code, modifiers: KeyModifiers::CONTROL, .. }) => match code {
                    // Ctrl-\ arrives as Ctrl-4.
                    KeyCode::Char('c' | '4') => return Ok(()),
                    KeyCode::Char('z') => terminal.suspend()?,
                    _ => terminal.invalidate(),
                },
                Event::Key(KeyEvent { code: KeyCode::Char('q' | 'Q'), .. }) => return Ok(()),
                Event::Key(key) => view.scroll(key.code),
                _ => terminal.invalidate(),
            },
            _ = continued.recv() => terminal.enter()?,
            _ = aborted.recv() => {
                drop(terminal);
                std::process::abort();
            }
            () = sleep(TICK) => {}
        }
        terminal.draw(|size| view.layout(size))?;
    }
}

struct Reading {
    state: State,
    /// The quorum is no older than this.
    taken: Instant,
    time: DateTime<Local>,
}

impl Reading {
    async fn take(cluster: &Cluster) -> Result<Self, Failure> {
        let mut taken = Instant::now();
        let client = cluster.votequorum().connect().await.map_err(Failure::or_embedded)?;
        let mut state = State::read(cluster, &client, Duration::ZERO).await?;
        if taken.elapsed() > SLOW {
            let mut monitor = cluster.monitor().start().await;
            taken = Instant::now();
            state.quorum = Quorum::read(&client, &mut monitor).await?;
        }
        Ok(Self { state, taken, time: Local::now() })
    }
}

struct View {
    reading: Result<Reading, Failure>,
    max_age: Duration,
    first_row: usize,
    /// How many rows of the table fit on the screen.
    page: usize,
}

impl View {
    /// `layout` limits the position to the end of the table.
    fn scroll(&mut self, key: KeyCode) {
        self.first_row = match key {
            KeyCode::Up | KeyCode::Char('k') => self.first_row.saturating_sub(1),
            KeyCode::Down | KeyCode::Char('j') => self.first_row.saturating_add(1),
            KeyCode::PageUp | KeyCode::Char('b') => self.first_row.saturating_sub(self.page),
            KeyCode::PageDown | KeyCode::Char(' ') => self.first_row.saturating_add(self.page),
            KeyCode::Home | KeyCode::Char('g') => 0,
            KeyCode::End | KeyCode::Char('G') => usize::MAX,
            _ => self.first_row,
        };
    }

    fn layout(&mut self, Size { width, height }: Size) -> Vec<Line> {
        let mut footer = String::from("q quit");
        let mut lines = match &self.reading {
            Err(failure) => summary::unknown(failure, width),
            Ok(Reading { taken, .. }) if taken.elapsed() > self.max_age => {
                let age = taken.elapsed().as_secs();
                summary::unknown(format_args!("the last complete reading is {age}s old"), width)
            }
            Ok(Reading { state, time, .. }) => {
                let mut lines = summary::of(state, width);
                let (header, rows) = fitted::of(state, width);
                lines.extend([Line::default(), header]);
                let total = rows.len();
                self.page = height.saturating_sub(lines.len() + 1).min(total);
                self.first_row = self.first_row.min(total - self.page);
                lines.extend(rows.into_iter().skip(self.first_row).take(self.page));
                if (1..total).contains(&self.page) {
                    let (first, last) = (self.first_row + 1, self.first_row + self.page);
                    footer +=
                        &format!("   Up/Down/PgUp/PgDn scroll   rows {first}-{last} of {total}");
                }
                footer += &format!("   updated {}", time.format("%H:%M:%S"));
                lines
            }
        };
        // With a single row, the verdict wins.
        lines.resize(height.saturating_sub(1).max(1), Line::default());
        lines.push(Line::new(footer, Style::new().dimmed()));
        lines
    }
}
