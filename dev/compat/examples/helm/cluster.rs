//! Does the work of Helm, the controllers, the kubelet and DNS for one release.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use compat::container::{Container, Exit, Image, Spec};
use compat::network::Network;
use compat::wait_until;
use rustix::process::Signal;
use yaml_rust2::Yaml;

use crate::storage::Storage;
use crate::writer::Endpoints;
use compat::container::chart::{Manifest, entries, items, strings, text};

pub(crate) const DEADLINE: Duration = Duration::from_secs(90);

const PROBE_PERIOD: Duration = Duration::from_millis(200);

/// The name of the release's objects.
const NAME: &str = "zk-rookeeper";

const DOMAIN: &str = "zk-rookeeper-headless.prod.svc.cluster.local";

/// The number of addresses. Jobs use the first, and no pod gets that of an earlier one.
const HOSTS: usize = 24;

pub(crate) fn host_name(ordinal: usize) -> String {
    format!("{NAME}-{ordinal}.{DOMAIN}")
}

pub(crate) struct Pod {
    pub(crate) container: Container,
    template: Yaml,
    /// The index of its address, which is also its uid.
    host: usize,
}

pub(crate) struct Cluster<'a> {
    network: &'a Network,
    pub(crate) storage: Storage,
    pub(crate) endpoints: Endpoints,
    manifest: Manifest,
    pods: BTreeMap<usize, Pod>,
    /// The index of the address that DNS shows for each ordinal.
    records: BTreeMap<usize, usize>,
    /// The number of pods of the stateful set so far.
    pub(crate) pods_created: usize,
    jobs_created: usize,
    /// The domain of the pods.
    domain: String,
    /// The pods of other releases, by name.
    pub(crate) others: BTreeMap<String, Pod>,
}

/// Runs `test` on an empty cluster, and prints the pods' logs if it fails.
pub(crate) fn run(name: &str, test: impl FnOnce(&mut Cluster<'_>) -> Result<()>) -> Result<()> {
    Network::run_isolated_as_root(name, HOSTS, |network| {
        let mut cluster = Cluster {
            network,
            storage: Storage::new()?,
            endpoints: Endpoints::default(),
            manifest: Manifest::render(&[])?,
            pods: BTreeMap::new(),
            records: BTreeMap::new(),
            pods_created: 0,
            jobs_created: 0,
            domain: DOMAIN.into(),
            others: BTreeMap::new(),
        };
        cluster.update_network()?;
        let result = test(&mut cluster);
        for (ordinal, pod) in cluster.pods.iter().filter(|_| result.is_err()) {
            println!("--- pod {ordinal}\n{}", pod.container.logs()?);
        }
        result
    })
}

// Helm and the controllers.
impl Cluster<'_> {
    pub(crate) fn install(&mut self, values: &[&str]) -> Result<()> {
        self.deploy(Manifest::render(values)?, "post-install")
    }

    pub(crate) fn upgrade(&mut self, values: &[&str]) -> Result<()> {
        let manifest = Manifest::render(values)?;
        self.run_job(manifest.hook("pre-upgrade")?)?;
        self.deploy(manifest, "post-upgrade")
    }

    /// Leaves the pods running, and continues in the namespace `staging` with copies of their
    /// claims. Returns the storage of the original.
    pub(crate) fn clone_to_staging(&mut self) -> Result<Storage> {
        let claims: Vec<_> = self.pods.keys().map(|ordinal| self.volume(*ordinal)).collect();
        let original = std::mem::replace(&mut self.storage, Storage::new()?);
        for ((ordinal, pod), claim) in std::mem::take(&mut self.pods).into_iter().zip(claims) {
            ensure!(
                Command::new("cp")
                    .arg("-a")
                    .args([claim, self.volume(ordinal)])
                    .status()?
                    .success()
            );
            self.others.insert(host_name(ordinal), pod);
        }
        self.domain = DOMAIN.replace("prod", "staging");
        self.unpublish()?;
        Ok(original)
    }

    /// Deletes all pods. Their claims and the chart's Secret stay.
    pub(crate) fn uninstall(&mut self) -> Result<()> {
        let ordinals: Vec<usize> = self.pods.keys().copied().collect();
        ordinals.into_iter().try_for_each(|ordinal| self.delete(ordinal))
    }

    pub(crate) fn deploy(&mut self, manifest: Manifest, hook: &str) -> Result<()> {
        let after = manifest.hook(hook)?.clone();
        self.apply(manifest)?;
        // Without --wait, Helm starts the hook before the pods exist.
        let job = self.start_job(&after)?;
        self.roll_out()?;
        finish(job).map(drop)
    }

    /// Stores a revision's objects, and leaves the pods as they are.
    pub(crate) fn apply(&mut self, manifest: Manifest) -> Result<()> {
        for map in manifest.all("ConfigMap") {
            let files: Vec<_> = entries(&map["data"]).map(|(key, it)| (key, it.into())).collect();
            self.storage.project("configMap", text(&map["metadata"]["name"]), &files)?;
        }
        for secret in manifest.all("Secret") {
            let name = text(&secret["metadata"]["name"]);
            // With a cluster, the template looks the old password up. Any text is a password, so
            // it is not decoded.
            if !self.storage.path("secret", name).exists() {
                let password = text(&secret["data"]["password"]).into();
                self.storage.project("secret", name, &[("password", password)])?;
            }
        }
        self.manifest = manifest;
        Ok(())
    }

    /// Creates and deletes pods all at once, and then replaces the outdated ones one at a time.
    pub(crate) fn roll_out(&mut self) -> Result<()> {
        let replicas = self.manifest.replicas()?;
        let surplus: Vec<usize> = self.pods.range(replicas..).map(|(it, _)| *it).collect();
        surplus.into_iter().try_for_each(|ordinal| self.delete(ordinal))?;
        for ordinal in 0..replicas {
            if !self.pods.contains_key(&ordinal) {
                self.create(ordinal)?;
            }
        }
        self.publish()?;
        for ordinal in (0..replicas).rev() {
            if self.pod(ordinal)?.template != self.manifest.servers()?["template"] {
                self.delete(ordinal)?;
                self.create(ordinal)?;
                self.publish()?;
            }
            self.wait_until_ready(ordinal)?;
        }
        Ok(())
    }

    pub(crate) fn run_backup(&mut self) -> Result<String> {
        finish(self.start_backup()?)
    }

    pub(crate) fn start_backup(&mut self) -> Result<Container> {
        let job = &self.manifest.first("CronJob")?["spec"]["jobTemplate"];
        self.start_job(&job["spec"]["template"]["spec"].clone())
    }

    /// Returns the job's log, also in the error if it fails.
    pub(crate) fn run_job(&mut self, spec: &Yaml) -> Result<String> {
        finish(self.start_job(spec)?)
    }

    fn start_job(&mut self, spec: &Yaml) -> Result<Container> {
        self.jobs_created += 1;
        self.start(spec, "job", 0, HOSTS + self.jobs_created)
    }
}

// The kubelet and DNS.
impl Cluster<'_> {
    /// Starts a pod at a new address. DNS does not show that address yet.
    pub(crate) fn create(&mut self, ordinal: usize) -> Result<()> {
        self.pods_created += 1;
        let (host, template) = (self.pods_created, self.manifest.servers()?["template"].clone());
        ensure!(host < HOSTS, "no address is left");
        let container = self.start(&template["spec"], &format!("{NAME}-{ordinal}"), host, host)?;
        self.pods.insert(ordinal, Pod { container, template, host });
        self.update_network()
    }

    /// Makes the names of all pods resolve.
    pub(crate) fn publish(&mut self) -> Result<()> {
        self.records = self.pods.iter().map(|(ordinal, pod)| (*ordinal, pod.host)).collect();
        self.update_network()
    }

    /// Makes no name resolve.
    pub(crate) fn unpublish(&mut self) -> Result<()> {
        self.records.clear();
        self.update_network()
    }

    /// Replaces a pod. DNS shows its old address until the next [`Cluster::publish`].
    pub(crate) fn replace_with_stale_record(&mut self, ordinal: usize) -> Result<()> {
        let old = self.pod(ordinal)?.host;
        self.delete(ordinal)?;
        self.records.insert(ordinal, old);
        self.create(ordinal)
    }

    /// Ends a pod with SIGTERM, as an eviction does. Its claim stays.
    pub(crate) fn delete(&mut self, ordinal: usize) -> Result<()> {
        let mut pod = self.pods.remove(&ordinal).context("no such pod")?;
        self.records.remove(&ordinal);
        let code = pod.container.stop()?;
        ensure!(code == 143, "pod {ordinal} exited with {code}:\n{}", pod.container.logs()?);
        self.update_network()
    }

    /// Kills a pod's container unless it has exited, and starts it again in the same pod.
    pub(crate) fn crash(&mut self, ordinal: usize) -> Result<()> {
        let mut pod = self.pods.remove(&ordinal).context("no such pod")?;
        if pod.container.is_running()? {
            pod.container.signal(Signal::KILL)?;
        }
        pod.container.wait()?;
        let name = format!("{NAME}-{ordinal}");
        pod.container = self.start(&pod.template["spec"], &name, pod.host, pod.host)?;
        self.pods.insert(ordinal, pod);
        Ok(())
    }

    /// The directory of a pod's claim.
    pub(crate) fn volume(&self, ordinal: usize) -> PathBuf {
        self.storage.path("claim", &format!("data-{NAME}-{ordinal}"))
    }

    /// Deletes a pod and its claim.
    pub(crate) fn destroy(&mut self, ordinal: usize) -> Result<()> {
        self.delete(ordinal)?;
        Ok(fs::remove_dir_all(self.volume(ordinal))?)
    }

    pub(crate) fn passes(&self, ordinal: usize, probe: &str) -> Result<bool> {
        let container = &self.pod(ordinal)?.template["spec"]["containers"][0];
        let command = strings(&container[probe]["exec"]["command"])?;
        Ok(self.pod(ordinal)?.container.exec(&command)?.code == 0)
    }

    pub(crate) fn wait_until_ready(&mut self, ordinal: usize) -> Result<()> {
        for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
            let what = format!("pod {ordinal} passes its {probe}");
            wait_until(&what, DEADLINE, || {
                let pod = self.pods.get_mut(&ordinal).context("no such pod")?;
                ensure!(pod.container.is_running()?, "pod {ordinal} has exited");
                let has_passed = self.passes(ordinal, probe)?;
                // Each probe starts several processes.
                thread::sleep(if has_passed { Duration::ZERO } else { PROBE_PERIOD });
                Ok(has_passed)
            })?;
        }
        Ok(())
    }

    fn start(&self, pod: &Yaml, name: &str, host: usize, uid: usize) -> Result<Container> {
        let container = &pod["containers"][0];
        let id = |key: &str| -> Result<u32> {
            Ok(pod["securityContext"][key].as_i64().context("no id")?.try_into()?)
        };
        let mut env = Vec::new();
        for it in items(&container["env"]) {
            let field = text(&it["valueFrom"]["fieldRef"]["fieldPath"]);
            let value = match (it["value"].as_str(), field) {
                (Some(value), _) => expand(value, &env),
                (None, "metadata.name") => name.to_owned(),
                (None, "status.podIPs") => Network::address(host).to_string(),
                _ => bail!("unsupported variable {it:?}"),
            };
            env.push((text(&it["name"]).to_owned(), value));
        }
        let arguments = strings(&container["args"])?.iter().map(|it| expand(it, &env)).collect();
        let spec = Spec {
            user: Some((id("runAsUser")?, id("runAsGroup")?)),
            groups: vec![id("fsGroup")?],
            env,
            entrypoint: Some(strings(&container["command"])?),
            command: Some(arguments),
            mounts: self.storage.mounts(pod, name, uid)?,
            hostname: name.to_owned(),
            hosts_file: Some(self.write_hosts(host, name)?),
            anonymous_volumes: false,
            read_only: container["securityContext"]["readOnlyRootFilesystem"].as_bool()
                == Some(true),
            options: vec!["--cap-drop=ALL", "--security-opt=no-new-privileges"],
        };
        let is_released = text(&container["image"]).ends_with(":0.1.0");
        let image = if is_released { Image::Released } else { Image::Current };
        image.run(self.network, host, &spec)
    }

    /// Writes the `/etc/hosts` of the pod `name`, which stands in for DNS. As with the kubelet's
    /// file, the pod's own name always has its address, unless it is written with a final dot.
    fn write_hosts(&self, host: usize, name: &str) -> Result<PathBuf> {
        let own = format!("{name}.{}", self.domain);
        let mut names = format!("127.0.0.1 localhost\n{} {own}\n", Network::address(host));
        for (name, pod) in &self.others {
            writeln!(names, "{} {name}", Network::address(pod.host))?;
        }
        for (ordinal, record) in &self.records {
            let name = format!("{NAME}-{ordinal}.{}", self.domain);
            let alias = if name == own { "" } else { &name };
            writeln!(names, "{} {name}. {alias}", Network::address(*record))?;
        }
        // The file is mounted, so it is written in place. Its size is constant, so it is never
        // truncated while a pod reads it.
        let names = format!("{names:2047}\n");
        let mut options = fs::File::options();
        let path = self.storage.path("dns", &host.to_string());
        options
            .create(true)
            .truncate(false)
            .write(true)
            .open(&path)?
            .write_all(names.as_bytes())?;
        Ok(path)
    }

    /// Updates the names and the client service, and drops packets to the addresses of old pods.
    fn update_network(&self) -> Result<()> {
        self.write_hosts(0, "job")?;
        for (ordinal, pod) in &self.pods {
            self.write_hosts(pod.host, &format!("{NAME}-{ordinal}"))?;
        }

        let mut used: Vec<usize> = self.pods.values().map(|pod| pod.host).collect();
        let address = |host: &usize| SocketAddr::from((Network::address(*host), 2181));
        self.endpoints.set(used.iter().map(address).collect());
        used.extend(self.others.values().map(|pod| pod.host));
        let retired = (1..=self.pods_created).filter(|host| !used.contains(host));
        let links = retired.flat_map(|to| used.iter().chain([&0]).map(move |from| (*from, to)));
        self.network.drop_packets(&links.collect::<Vec<_>>())
    }
}

// `kubectl logs` and `kubectl exec`.
impl Cluster<'_> {
    pub(crate) fn exec(&self, ordinal: usize, command: &[&str]) -> Result<Exit> {
        self.pod(ordinal)?.container.exec(command)
    }

    pub(crate) fn logs(&self, ordinal: usize) -> Result<String> {
        self.pod(ordinal)?.container.logs()
    }

    /// Waits until a pod has logged `pattern` `count` more times.
    pub(crate) fn wait_for_log(&self, ordinal: usize, pattern: &str, count: usize) -> Result<()> {
        let seen = || Ok::<_, anyhow::Error>(self.logs(ordinal)?.matches(pattern).count());
        let goal = seen()? + count;
        wait_until(&format!("pod {ordinal} logs {pattern:?}"), DEADLINE, || Ok(seen()? >= goal))
    }

    /// Runs a client command as the super user in the first pod, and returns its output.
    pub(crate) fn admin(&self, arguments: &[&str]) -> Result<String> {
        let first = *self.pods.keys().next().context("no pod")?;
        let exit = self.exec(first, &[&["/chart/admin.sh"], arguments].concat())?;
        ensure!(exit.code == 0, "{arguments:?}: {}{}", exit.stdout, exit.stderr);
        Ok(exit.stdout)
    }

    /// Checks that the ensemble has `count` voters, which are all up, and returns its version.
    pub(crate) fn check_voters(&self, count: usize) -> Result<String> {
        let list = self.admin(&["cluster", "list"])?;
        let summary = list.lines().last().and_then(|line| line.split_once(": "));
        let (version, voters) = summary.context("no summary")?;
        ensure!(voters.starts_with(&format!("{count} of {count} voters up")), "{list}");
        Ok(version.to_owned())
    }

    fn pod(&self, ordinal: usize) -> Result<&Pod> {
        self.pods.get(&ordinal).context("no such pod")
    }
}

/// Replaces `$(NAME)` and `$$` as the kubelet does.
fn expand(value: &str, env: &[(String, String)]) -> String {
    let substitute = |part: &str| {
        env.iter().fold(part.to_owned(), |part, (name, it)| part.replace(&format!("$({name})"), it))
    };
    value.split("$$").map(substitute).collect::<Vec<_>>().join("$")
}

/// Waits for a job, and returns its log.
pub(crate) fn finish(mut job: Container) -> Result<String> {
    let code = job.wait();
    let logs = job.logs()?;
    ensure!(matches!(code, Ok(0)), "the job ended with {code:?}:\n{logs}");
    Ok(logs)
}
