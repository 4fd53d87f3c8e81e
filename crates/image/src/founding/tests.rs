use std::cell::Cell;

use proptest::collection::vec;
use proptest::test_runner::TestRunner;

use super::*;

fn release(name: &str, count: u8) -> Release {
    Release { name: name.into(), domain: format!("{name}.svc"), count, adopts_clones: false }
}

fn lines(release: &Release) -> String {
    (1..=release.count).map(|id| release.line(id)).collect()
}

fn identity(ensemble: u64, joined: &str) -> Option<Identity> {
    Some(format!("id={ensemble:016x}\ncommitted=true\njoined={joined}").parse().unwrap())
}

fn member(release: &Release, identity: Option<Identity>) -> Volume {
    Volume {
        source: Source::Dynamic(String::new()),
        lines: lines(release),
        has_history: true,
        identity,
    }
}

fn empty(release: &Release, id: u8) -> Report {
    Report { host: release.host(id), founders: Some(release.count), ..Report::default() }
}

#[test]
fn reports_are_understood_by_both_releases() {
    let line = "dataDir=/tmp/beacon/zk-1.zk.svc/3/version-2\n";
    let report = empty(&release("zk", 3), 2);
    assert!(report.render().contains(line));
    let (identity, problem) = (identity(7, "1,2"), Some("a=b; c".into()));
    let full = Report { identity, problem, is_serving: true, is_clone: true, ..report };
    let full = Report { is_asking: true, revision: Some("a1".into()), ..full };
    assert_eq!(Report::parse(&full.render()), Some(full));
}

#[test]
fn a_member_stops_only_beside_a_pod_that_serves_another_ensemble() {
    let zk = release("zk", 3);
    for (own, name, identity, is_serving, stops) in [
        (identity(1, "any"), "zk", identity(2, "any"), true, true),
        (None, "zk", identity(2, "\nclone=true"), true, true),
        (identity(1, "\nclone=true"), "zk", None, true, true),
        (None, "zk", identity(2, "1"), true, false),
        (identity(1, "any"), "zk", identity(1, "any"), true, false),
        (identity(1, "any"), "zk", identity(2, "any"), false, false),
        (identity(1, "any"), "other", identity(2, "any"), true, false),
        (None, "zk", identity(2, "any"), true, false),
        (None, "zk", identity(2, "1,2"), true, false),
        (None, "zk", None, true, false),
    ] {
        let reports =
            [Report { host: release(name, 3).host(1), identity, is_serving, ..Report::default() }];
        match decide(&zk, 2, &member(&zk, own), &reports, || None) {
            Decision::Stop(_) => assert!(stops, "{reports:?}"),
            other => assert!(other == Decision::Resume && !stops, "{reports:?}"),
        }
    }
}

#[test]
fn member_lists_tell_ensembles_without_ids_apart() {
    let zk = release("zk", 3);
    // Each pod leads (L), follows (F) or starts (S), with a version and its members.
    for (pods, expected) in [
        ("L1[1] S1[1,2,3] S1[1,2,3]", [false, true, true]),
        ("L1[1] F1[1,2,3] L1[1,2,3]", [true; 3]),
        ("L1[1] F7[1,2,3] L7[1,2,3]", [true; 3]),
        // Servers that have missed a reconfiguration, have yet to apply it, or are deposed.
        ("L7[1] S1[1,2,3] S1[1,2,3]", [false; 3]),
        ("L7[1] F1[1,2,3] F1[1,2,3]", [false; 3]),
        ("L7[1,2] F7[1,2] L1[1,2,3]", [false; 3]),
        ("L1[1,2,3] F1[1,2,3] L1[1,2,3]", [false; 3]),
        ("L0[1] S0[1,2,3] S0[1,2,3]", [false; 3]),
    ] {
        let reports = Vec::from_iter((1..).zip(pods.split(' ')).map(|(id, pod)| {
            let (role, members) = pod.split_at(1);
            let report = Report {
                host: zk.host(id),
                identity: identity(1, "any").filter(|_| id == 1),
                membership: Membership::parse(members),
                is_leader: role == "L",
                is_serving: role != "S",
                ..Report::default()
            };
            Report::parse(&report.render()).unwrap()
        }));
        let found = zk.identify(&reports).map(|(id, it)| find_conflict(&zk, id, it, &reports));
        assert_eq!(Vec::from_iter(found.map(|it| it.is_some())), expected, "{pods}");
    }
}

#[test]
fn a_clone_never_starts_with_its_own_lines() {
    let (mut staging, volume) = (release("staging", 2), member(&release("zk", 2), None));
    let clones = [1, 2].map(|id| Report { founders: None, is_clone: true, ..empty(&staging, id) });
    let members = Members { lines: lines(&staging), version: "1".into() };
    assert!(matches!(decide(&staging, 1, &volume, &clones, || None), Decision::Hold(_)));
    staging.adopts_clones = true;
    assert_eq!(decide(&staging, 1, &volume, &clones, || None), Decision::Adopt);
    for (id, reports) in [(1, &clones[..1]), (2, &clones[..])] {
        assert!(matches!(decide(&staging, id, &volume, reports, || None), Decision::Wait(_)));
        let decision = decide(&staging, id, &volume, reports, || Some(members.clone()));
        assert_eq!(decision, Decision::Join { members: members.clone(), sets_aside: true });
    }
}

#[derive(Clone, Default)]
struct Pod {
    volume: Volume,
    has_server: bool,
    /// The answers of the current round, which age while the other pods go on.
    reports: Vec<Report>,
}

struct Model {
    release: Release,
    pods: Vec<Pod>,
    founded: u64,
}

impl Model {
    fn quorum(&self) -> Option<Vec<usize>> {
        let votes = |it: &Pod| {
            it.has_server && (it.volume.has_history || it.volume.source == Source::Founders)
        };
        let voters = Vec::from_iter((0..self.pods.len()).filter(|&it| votes(&self.pods[it])));
        (voters.len() > self.pods.len() / 2).then_some(voters)
    }

    fn answer(&self, id: u8) -> Report {
        let pod = &self.pods[usize::from(id - 1)];
        let is_serving = pod.has_server && pod.volume.has_history && self.quorum().is_some();
        Report { is_serving, ..pod.volume.report(&self.release, id, pod.has_server) }
    }

    /// Asks the next pod, through a record that may be outdated. Decides after the last.
    fn step(&mut self, id: u8, dns: u8) {
        let (index, count) = (usize::from(id - 1), self.release.count);
        let next = u8::try_from(self.pods[index].reports.len()).unwrap() + 1;
        if next <= count {
            let report = match dns {
                0 => Report::default(),
                1 => empty(&release("other", count), next),
                2 => self.answer(next % count + 1),
                _ => self.answer(next),
            };
            return self.pods[index]
                .reports
                .extend([Report::parse(&report.render()).unwrap_or_default()]);
        }
        let own = self.quorum().map(|_| lines(&self.release));
        let found = if dns == 1 { Some(lines(&release("other", count))) } else { own };
        let members = || found.map(|lines| Members { lines, version: "1".into() });
        let pod = &mut self.pods[index];
        match decide(&self.release, id, &pod.volume, &std::mem::take(&mut pod.reports), members) {
            Decision::Wait(_) => return,
            Decision::Resume => {}
            Decision::Found => pod.volume.source = Source::Founders,
            Decision::Join { members, sets_aside: false } => {
                assert_eq!(members.lines, lines(&self.release));
                pod.volume.source = Source::Dynamic(String::new());
            }
            other => panic!("pod {id} of a single ensemble decides {other:?}"),
        }
        (pod.volume.lines, pod.has_server) = (lines(&self.release), true);
    }

    fn elect(&mut self) {
        let Some(voters) = self.quorum() else { return };
        if !voters.iter().any(|&it| self.pods[it].volume.has_history) {
            assert!(!self.pods.iter().any(|it| it.volume.has_history), "a second history");
            self.founded += 1;
        }
        for pod in self.pods.iter_mut().filter(|it| it.has_server) {
            pod.volume = member(&self.release, identity(self.founded, "any"));
        }
    }
}

#[test]
fn crashes_lost_volumes_and_stale_dns_found_no_second_ensemble() {
    let founded = Cell::new(0);
    let runs = (2..=5_u8, vec((0..40_u8, 0..60_u8, 0..12_u8), 300));
    let result = TestRunner::deterministic().run(&runs, |(count, events)| {
        let pods = vec![Pod::default(); count.into()];
        let mut model = Model { release: release("zk", count), pods, founded: 0 };
        for (event, target, dns) in events {
            let pod = &mut model.pods[usize::from(target % count)];
            match event {
                0 => *pod = Pod::default(),
                1 | 2 => (pod.has_server, pod.reports) = (false, Vec::new()),
                3..8 => model.elect(),
                _ if pod.has_server => {}
                _ => model.step(target % count + 1, dns),
            }
        }
        founded.set(founded.get() + model.founded);
        Ok(())
    });
    result.unwrap();
    assert!(founded.get() > 200, "only {founded:?} ensembles were founded");
}
