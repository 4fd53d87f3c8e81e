//! `rookeeper service`.

use std::collections::BTreeMap;
use std::ffi::OsString;

use command::print_line;
use rookeeper_recipes::{InstanceChange, ServiceInstance, ServiceType, Services, Strategy};
use serde_json::json;

use super::child::run_or_wait;
use super::context::{CommandContext, RecipeCommand};
use super::output::{Printer, json_line, report, row};
use super::{ABSENT, Connection, Outcome, to_message};

/// Register and discover services, compatibly with Spring Cloud and Curator.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper service register orders 10.0.0.5:8080 -- ./orders
  rookeeper service list orders")]
pub enum Command {
    /// Register an instance while a command runs, or else until a signal arrives.
    #[command(after_help = "Example:
  rookeeper service register orders 10.0.0.5:8080 --metadata zone=a -- ./orders")]
    Register(Register),

    /// List all services, or the instances of one: address, status and id.
    #[command(after_help = "Examples:
  rookeeper service list
  rookeeper service list orders --json")]
    List(List),

    /// Print a random instance that accepts requests.
    #[command(after_help = "Example:
  rookeeper service pick orders")]
    Pick(Pick),

    /// Print the instances of a service as they appear (+), change (~) and go (-).
    #[command(after_help = "Example:
  rookeeper service watch orders")]
    Watch(Watch),

    /// Set the status of an instance.
    #[command(after_help = "Example:
  rookeeper service status orders 10.0.0.5:8080 OUT_OF_SERVICE")]
    Status(Status),
}

#[derive(clap::Args)]
struct Directory {
    #[command(flatten)]
    connection: Connection,

    /// Root path of all services.
    #[arg(long, default_value = "/services", value_name = "PATH", value_parser = super::path)]
    root: String,
}

#[derive(clap::Args)]
pub struct Register {
    #[command(flatten)]
    directory: Directory,

    /// Name of the service.
    name: String,

    /// Address of this instance: host:port.
    address: String,

    /// Id of this instance [default: its address].
    #[arg(long)]
    id: Option<String>,

    /// Metadata for clients. May be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = super::setting)]
    metadata: Vec<(String, String)>,

    /// The command to run, with its arguments.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Register {
    async fn run(&self, context: &CommandContext, services: &Services) -> Outcome {
        super::report_repeated_keys(&self.metadata);
        let registration = services.register(self.instance()?).await.map_err(to_message)?;

        // The instance ends with the session, so the exit code needs no server.
        run_or_wait(context, &self.command, registration.failed()).await
    }

    fn instance(&self) -> Result<ServiceInstance, String> {
        let parts = self.address.rsplit_once(':');
        let parts = parts.and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let (host, port) =
            parts.ok_or_else(|| format!("{} does not have the form host:port", self.address))?;
        let id = self.id.as_ref().unwrap_or(&self.address);
        let metadata: Vec<(&str, &str)> =
            self.metadata.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        Ok(ServiceInstance::new(&self.name, id, host, port).with_metadata(&metadata))
    }
}

#[derive(clap::Args)]
pub struct List {
    #[command(flatten)]
    directory: Directory,

    /// The service whose instances are listed.
    name: Option<String>,

    #[command(flatten)]
    printer: Printer,
}

impl List {
    async fn run(&self, services: &Services) -> Outcome {
        let Some(name) = &self.name else {
            for name in services.names().await.map_err(to_message)? {
                self.printer.print(&[&name], &json!({ "name": name }));
            }
            return Ok(0);
        };

        for instance in services.instances(name).await.map_err(to_message)? {
            print_instance(&instance, self.printer);
        }
        Ok(0)
    }
}

/// Identifies an instance. Sequential instances may share an id, so their key includes the
/// registration time.
fn key(instance: &ServiceInstance) -> (String, Option<i64>) {
    let is_sequential = instance.service_type == ServiceType::DynamicSequential;
    (instance.id.clone(), is_sequential.then_some(instance.registration_time_ms))
}

/// Prints an instance as a row, or its full record.
fn print_instance(instance: &ServiceInstance, printer: Printer) {
    print_line(&if printer.json { json_line(&instance.to_json()) } else { line(instance) });
}

/// Formats an instance as one row.
fn line(instance: &ServiceInstance) -> String {
    let address = instance.address.as_deref().unwrap_or("-");
    let port = instance.port.or(instance.ssl_port);
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    row(&[&format!("{address}{port}"), &instance.status(), &instance.id])
}

#[derive(clap::Args)]
pub struct Pick {
    #[command(flatten)]
    directory: Directory,

    /// Name of the service.
    name: String,

    #[command(flatten)]
    printer: Printer,
}

impl Pick {
    async fn run(&self, services: &Services) -> Outcome {
        let provider = services.provider(&self.name, Strategy::Random).await.map_err(to_message)?;
        let Some(instance) = provider.pick() else {
            report(&format!("{} has no available instance", self.name));
            return Ok(ABSENT);
        };
        print_instance(&instance, self.printer);
        Ok(0)
    }
}

#[derive(clap::Args)]
pub struct Watch {
    #[command(flatten)]
    directory: Directory,

    /// Name of the service.
    name: String,

    #[command(flatten)]
    printer: Printer,
}

impl Watch {
    fn print(&self, mark: char, change: &str, instance: &ServiceInstance) {
        if !self.printer.json {
            return print_line(&format!("{mark}\t{}", line(instance)));
        }

        // The payload is another client's, and may be nested deeper than the parser allows.
        let record = json_line(&instance.to_json());
        print_line(&format!(r#"{{"change":"{change}","instance":{record}}}"#));
    }

    async fn run(&self, services: &Services) -> Outcome {
        let instances = services.follow(&self.name);
        instances.wait_until_complete().await.map_err(to_message)?;
        let mut changes = instances.changes();

        // The instances already printed. After a restart, the cache reports all existing instances
        // again.
        let mut known = BTreeMap::new();
        let mut before = None;
        while let Some(change) = changes.next().await {
            match change {
                InstanceChange::Registered(it) | InstanceChange::Updated(it) => {
                    let shown = if self.printer.json { ServiceInstance::to_json } else { line };
                    match known.insert(key(&it), it.clone()) {
                        None => self.print('+', "registered", &it),
                        Some(previous) if shown(&previous) != shown(&it) => {
                            self.print('~', "updated", &it);
                        }
                        Some(_) => {}
                    }
                    before.as_mut().map(|before: &mut BTreeMap<_, _>| before.remove(&key(&it)));
                }
                InstanceChange::Gone(it) => {
                    if let Some(instance) = known.remove(&key(&it)) {
                        self.print('-', "gone", &instance);
                    }
                }
                InstanceChange::Restarted => before = Some(known.clone()),
                InstanceChange::Complete => {
                    for (key, instance) in before.take().unwrap_or_default() {
                        known.remove(&key);
                        self.print('-', "gone", &instance);
                    }
                }
            }
        }
        Err("the session has ended".into())
    }
}

#[derive(clap::Args)]
pub struct Status {
    #[command(flatten)]
    directory: Directory,

    /// Name of the service.
    name: String,

    /// Id of the instance.
    id: String,

    /// The new status: UP, `OUT_OF_SERVICE`, or any text that your clients understand.
    status: String,
}

impl Status {
    async fn run(&self, services: &Services) -> Outcome {
        let change = |instance: ServiceInstance| instance.with_status(&self.status);
        let exists = services.update(&self.name, &self.id, change).await;
        if !exists.map_err(to_message)? {
            report(&format!("{} has no instance {}", self.name, self.id));
            return Ok(ABSENT);
        }
        Ok(0)
    }
}

impl Command {
    fn directory(&self) -> &Directory {
        let (Command::Register(Register { directory, .. })
        | Command::List(List { directory, .. })
        | Command::Pick(Pick { directory, .. })
        | Command::Watch(Watch { directory, .. })
        | Command::Status(Status { directory, .. })) = self;
        directory
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        &self.directory().connection
    }

    fn check(&self) -> Result<(), String> {
        match self {
            Command::Register(register) => register.instance().map(drop),
            _ => Ok(()),
        }
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Register(it) if !it.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        let services = Services::new(&context.sessions, &self.directory().root);
        match self {
            Command::Register(register) => register.run(context, &services).await,
            Command::List(list) => list.run(&services).await,
            Command::Pick(pick) => pick.run(&services).await,
            Command::Watch(watch) => watch.run(&services).await,
            Command::Status(status) => status.run(&services).await,
        }
    }
}
