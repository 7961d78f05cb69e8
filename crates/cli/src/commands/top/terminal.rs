//! The terminal in raw mode, on its alternate screen.

use std::fs::File;
use std::io::{self, IsTerminal, Write, stderr, stdin, stdout};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::MetadataExt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, panic, thread};

use anstream::{AutoStream, ColorChoice};
use crossterm::cursor::{Hide, MoveTo, Show};
use crossterm::event::{self, Event};
use crossterm::terminal::{
    Clear, ClearType, DisableLineWrap, EnableLineWrap, EnterAlternateScreen, LeaveAlternateScreen,
    disable_raw_mode, enable_raw_mode,
};
use crossterm::{execute, queue};
use rustix::process::{Signal, getpgrp, kill_current_process_group};
use rustix::termios::{tcgetpgrp, tcgetwinsize};
use tokio::sync::mpsc;

use crate::util::line::Line;

/// Whether the terminal has to be restored. Static, because the panic hook needs it.
static IS_ENTERED: AtomicBool = AtomicBool::new(false);

/// Whether there is a keyboard and a screen that this process may take over.
pub(super) fn is_interactive() -> bool {
    let is_dumb = env::var_os("TERM").is_some_and(|name| name == "dumb");
    stdin().is_terminal() && stdout().is_terminal() && !is_dumb && !is_in_background()
}

/// Whether standard error goes to the terminal of standard output.
pub(super) fn shows_stderr() -> bool {
    // Only the controlling terminal tells its foreground. As /dev/tty, it has another device number.
    let is_controlling = tcgetpgrp(stdout()).is_ok() && tcgetpgrp(stderr()).is_ok();
    is_controlling || device(stdout().as_fd()).ok() == device(stderr().as_fd()).ok()
}

fn device(stream: BorrowedFd<'_>) -> io::Result<u64> {
    Ok(File::from(stream.try_clone_to_owned()?).metadata()?.rdev())
}

fn is_in_background() -> bool {
    tcgetpgrp(stdout()).is_ok_and(|foreground| foreground != getpgrp())
}

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) struct Size {
    pub(super) width: usize,
    pub(super) height: usize,
}

/// The screen. It is restored on drop, and before a panic is printed.
pub(super) struct Terminal {
    has_styles: bool,
    size: Size,
    /// The rows on the screen; empty if they are unknown.
    shown: Vec<Line>,
}

impl Terminal {
    pub(super) fn open() -> io::Result<Self> {
        let print_panic = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            restore();
            print_panic(panic);
        }));
        let has_styles = AutoStream::choice(&stdout()) != ColorChoice::Never;
        let mut terminal = Self { has_styles, size: Size::default(), shown: Vec::new() };
        terminal.enter()?;
        Ok(terminal)
    }

    /// Takes over the terminal, whatever another program has done to it.
    pub(super) fn enter(&mut self) -> io::Result<()> {
        if is_in_background() {
            return Ok(());
        }
        restore();
        self.shown.clear();
        enable_raw_mode()?;
        IS_ENTERED.store(true, Ordering::Relaxed);
        execute!(stdout(), EnterAlternateScreen, DisableLineWrap, Hide)
    }

    /// Reads key presses on a thread.
    pub(super) fn events(&self) -> mpsc::Receiver<io::Result<Event>> {
        let (sender, receiver) = mpsc::channel(1);
        thread::spawn(move || while sender.blocking_send(event::read()).is_ok() {});
        receiver
    }

    /// Shows the lines that `layout` returns for the current size. Only changed rows are written.
    pub(super) fn draw(&mut self, layout: impl FnOnce(Size) -> Vec<Line>) -> io::Result<()> {
        if !IS_ENTERED.load(Ordering::Relaxed) {
            self.enter()?;
        }
        if is_in_background() {
            return Ok(());
        }
        let size = size()?;
        if size != self.size {
            self.size = size;
            self.shown.clear();
        }
        let mut lines = layout(size);
        lines.resize(size.height, Line::default());
        let mut frame = Vec::new();
        for (row, line) in (0..=u16::MAX).zip(&lines) {
            if self.shown.get(usize::from(row)) != Some(line) {
                queue!(frame, MoveTo(0, row), Clear(ClearType::CurrentLine))?;
                let style = if self.has_styles { line.style } else { anstyle::Style::new() };
                write!(frame, "{style}{}{style:#}", line.clipped(size.width))?;
            }
        }
        self.shown = lines;
        let mut out = stdout().lock();
        out.write_all(&frame).and_then(|()| out.flush())
    }

    /// Makes the next `draw` write every row.
    pub(super) fn invalidate(&mut self) {
        self.shown.clear();
    }

    /// Stops the job, as Ctrl-Z does outside of raw mode.
    pub(super) fn suspend(&mut self) -> io::Result<()> {
        restore();
        Ok(kill_current_process_group(Signal::TSTP)?)
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        restore();
    }
}

/// Ignores errors: the terminal may have hung up.
fn restore() {
    if IS_ENTERED.swap(false, Ordering::Relaxed) {
        // In the background, the modes are the shell's, and setting them would stop this process.
        if !is_in_background() {
            let _ = disable_raw_mode();
        }
        let _ = execute!(stdout(), EnableLineWrap, LeaveAlternateScreen, Show);
    }
}

/// A serial console reports 0 by 0.
fn size() -> io::Result<Size> {
    let size = tcgetwinsize(stdout())?;
    let or = |cells: u16, default| if cells == 0 { default } else { usize::from(cells) };
    Ok(Size { width: or(size.ws_col, 80), height: or(size.ws_row, 24) })
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    /// Runs itself on a terminal of script(1), and panics there.
    #[test]
    fn a_panic_is_printed_on_the_restored_terminal() {
        if env::var_os("QUORATE_TEST_PROGRAM").is_some() {
            // Without the destructor, as for a panic on another thread.
            std::mem::forget(Terminal::open().unwrap());
            panic!("on purpose");
        }
        let test = "\"$QUORATE_TEST_PROGRAM\" --nocapture a_panic_is_printed";
        let mut script = Command::new("script");
        script.args(["-qc", &format!("stty -g; {test}; stty -g"), "/dev/null"]);
        script.env("QUORATE_TEST_PROGRAM", env::current_exe().unwrap()).env("SHELL", "/bin/sh");
        let Ok(mut child) = script.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn() else {
            return quorate_fixtures::live::skip("script is not installed");
        };
        let _keyboard = child.stdin.take();
        let text = String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap();
        let steps = ["\x1b[?1049h", "\x1b[?1049l", "on purpose\r\n"].map(|step| text.find(step));
        assert!(steps[0].is_some() && steps.is_sorted(), "{text:?}");
        assert_eq!(text.lines().next(), text.lines().last(), "the modes differ: {text:?}");
    }
}
