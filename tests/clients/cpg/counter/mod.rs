//! The counter of the examples, on three nodes: no two answers contradict each other.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use corosync_cpg::view::{Builder, SubmitError};
use quorate_fixtures::live::{Signal, wait_until};
use quorate_tests::live::Node;
use tokio::sync::{mpsc, oneshot, watch};

use crate::cpg::support::on_clusters;

#[path = "../../../../crates/cpg/examples/counter/main.rs"]
#[expect(dead_code, reason = "its main function is not called")]
pub(super) mod example;
mod faults;

/// How many answers are waited for before something else happens.
const A_WHILE: usize = 30;

/// Gets the sum, or `None` if nothing was added. Dropped if the outcome is unknown.
type Add = oneshot::Sender<Option<u64>>;

/// The example's `main`, with a channel for its input and output.
async fn serve(builder: Builder, mut requests: mpsc::Receiver<Add>) {
    let counter = builder.replica("counter", example::Counter(0)).await.unwrap();
    while let Some(add) = requests.recv().await {
        match counter.submit("add").await {
            Ok(sum) => _ = add.send(Some(sum)),
            Err(SubmitError::NotApplied(_)) => _ = add.send(None),
            Err(SubmitError::OutcomeUnknown(_)) => {}
        }
    }
}

/// What became of a request.
#[derive(Clone, Copy, Debug)]
struct Answer {
    asked: Instant,
    answered: Instant,
    said: Said,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Said {
    Sum(u64),
    MustNot,
    Unknown,
}

/// What a node's replica has answered.
#[derive(Default)]
struct Answers(Mutex<Vec<Answer>>);

impl Answers {
    fn all(&self) -> MutexGuard<'_, Vec<Answer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many sums.
    fn sums(&self) -> usize {
        self.all().iter().filter(|answer| matches!(answer.said, Said::Sum(_))).count()
    }

    /// What it said to the requests made after `start`.
    fn since(&self, start: Instant) -> Vec<Said> {
        self.all().iter().filter(|answer| answer.asked > start).map(|answer| answer.said).collect()
    }
}

#[test]
fn it_survives_partitions_and_says_when_it_must_not_answer() {
    on_clusters(3, |cluster| {
        let answers: [Answers; 3] = Default::default();
        let (over, is_over) = watch::channel(false);
        let all_go_on = |nodes: &[usize]| {
            let before: Vec<_> = nodes.iter().map(|&node| answers[node - 1].sums()).collect();
            wait_until("the replicas answer", || {
                let mut all = nodes.iter().zip(&before);
                all.all(|(&node, before)| answers[node - 1].sums() >= before + A_WHILE)
            });
        };
        std::thread::scope(|scope| {
            // A test that fails has to end too.
            let over = over;
            for (node, answers) in cluster.nodes.iter().zip(&answers) {
                let is_over = is_over.clone();
                scope.spawn(move || ask(node, answers, is_over));
            }
            all_go_on(&[1, 2, 3]);
            cluster.network().cut(3);
            let cut = Instant::now();
            let refuses = || answers[2].since(cut).ends_with(&[Said::MustNot; 5]);
            wait_until("the minority must not answer", refuses);
            all_go_on(&[1, 2]);
            assert!(refuses());
            let said = answers[2].since(cut);
            assert!(!said.iter().any(|said| matches!(said, Said::Sum(_))), "{said:?}");
            cluster.network().heal(3);
            all_go_on(&[1, 2, 3]);
            cluster.nodes[2].signal(Signal::STOP);
            all_go_on(&[1, 2]);
            cluster.nodes[2].signal(Signal::CONT);
            all_go_on(&[1, 2, 3]);
            drop(over);
        });
        let all: Vec<_> = answers.iter().flat_map(|answers| answers.all().clone()).collect();
        consistent(all).unwrap();
    });
}

/// Takes part, and asks all the time.
fn ask(node: &Node, answers: &Answers, mut is_over: watch::Receiver<bool>) {
    node.run(async || {
        let (adds, requests) = mpsc::channel(1);
        let asking = async {
            loop {
                let asked = Instant::now();
                let (add, sum) = oneshot::channel();
                adds.send(add).await.unwrap();
                let said = match sum.await {
                    Ok(Some(sum)) => Said::Sum(sum),
                    Ok(None) => Said::MustNot,
                    Err(_) => Said::Unknown,
                };
                answers.all().push(Answer { asked, answered: Instant::now(), said });
                if said == Said::MustNot {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            }
        };
        tokio::select! {
            () = serve(Builder::new(), requests) => panic!("the counter has ended"),
            () = asking => {}
            _ = is_over.changed() => {}
        }
    });
}

/// Whether all requests can have been added one after the other: no two have the same sum, one that was
/// asked after another was answered has a larger one, and no more was added than was asked for.
fn consistent(mut all: Vec<Answer>) -> Result<(), String> {
    let may_have_been_added = all.iter().filter(|answer| answer.said != Said::MustNot).count();
    all.sort_by_key(|answer| answer.asked);
    let mut sums: Vec<_> = all
        .iter()
        .filter_map(|answer| match answer.said {
            Said::Sum(sum) => Some((sum, answer)),
            _ => None,
        })
        .collect();
    println!("{} asked, {may_have_been_added} not refused, {} sums", all.len(), sums.len());
    // By sum, none may have been answered before one with a smaller sum was asked for.
    sums.sort_by_key(|(sum, _)| *sum);
    for pair in sums.windows(2) {
        if pair[0].0 == pair[1].0 {
            return Err(format!("two sums are the same: {pair:?}"));
        }
    }
    let mut earliest_answer = None;
    for (sum, answer) in sums.iter().rev() {
        if earliest_answer.is_some_and(|earliest| earliest < answer.asked) {
            return Err(format!("{sum} was asked for after a larger sum was told"));
        }
        earliest_answer = earliest_answer.into_iter().chain([answer.answered]).min();
    }
    match sums.last() {
        Some((largest, _)) if *largest > may_have_been_added as u64 => {
            Err(format!("{largest} is more than was asked for"))
        }
        _ => Ok(()),
    }
}

#[test]
fn answers_that_contradict_each_other_are_found() {
    let start = Instant::now();
    let at = |asked: u64, answered: u64, said| {
        let time = |ms| start + Duration::from_millis(ms);
        Answer { asked: time(asked), answered: time(answered), said }
    };
    let fine = [
        at(0, 5, Said::Sum(2)),
        at(1, 3, Said::Sum(1)),
        at(6, 7, Said::Unknown),
        at(8, 9, Said::MustNot),
        at(10, 12, Said::Sum(4)),
    ];
    consistent(fine.to_vec()).unwrap();
    let without = |index: usize, said: Said| {
        let mut all = fine.to_vec();
        all[index].said = said;
        consistent(all).unwrap_err()
    };
    without(1, Said::Sum(2));
    without(4, Said::Sum(1));
    without(4, Said::Sum(5));
    let mut stale = fine.to_vec();
    stale.push(at(20, 21, Said::Sum(3)));
    consistent(stale).unwrap_err();
}
