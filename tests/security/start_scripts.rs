//! Settings as real installations pass them: in the JVM's variables and files, and in Java's forms.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use harness::client::Session;
use harness::{Kind, Release, Server, Settings, ports};
use tempfile::tempdir;

use crate::security::client::connections::check;

const PROVIDER: &str = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
const MODULE: &str = "org.apache.zookeeper.server.auth.DigestLoginModule required";
const REQUIRE: &str = "-Dzookeeper.sessionRequireClientSASLAuth";

/// Requires SASL only if every source is read, in the JVM's order. A client's password is the same
/// only if it expands the standard properties as the server does.
fn scattered_settings(folder: &Path) -> Result<Settings> {
    let password = "s3cret${user.home}${user.name}${java.io.tmpdir}${file.separator}\
                    ${path.separator}${os.name}${os.arch}${os.version}";
    let jaas = format!(
        "Server {{ {MODULE} user_a=\"{password}\"; }};
         Client {{ {MODULE} username=a password=\"{password}\"; }};
         Other {{ {MODULE} keyTab=\"${{java.version}}/a\"; }};"
    );
    let at = folder.display();
    fs::write(folder.join("my jaas"), jaas)?;
    fs::write(folder.join("vm"), format!("'-Djava.security.auth.login.config={at}${{/}}my jaas'"))?;
    let arguments =
        format!("# Flags\n\"-Dzookeeper.\\\n  {PROVIDER}\" -XX:VMOptionsFile={at}/vm\n");
    fs::write(folder.join("arguments"), arguments)?;
    let mut settings = Settings::new(folder)
        .line("fips-mode=false")
        .property("zookeeper.sessionRequireClientSASLAuth=false")
        .property("zookeeper.ssl.keyStore.password=s3cret")
        .property("zookeeper.admin.serverAddress=127.0.0.1")
        .property("jute.maxbuffer=2000000");
    settings.env.push(("JDK_JAVA_OPTIONS".into(), format!("@{at}/arguments")));
    settings.env.push(("_JAVA_OPTIONS".into(), format!("{REQUIRE}=true")));
    Ok(settings)
}

fn start_protected(kind: Kind, folder: &Path) -> Result<Server> {
    let server = Server::start(kind, &scattered_settings(folder)?)?;
    let anonymous = Session::open(server.addr(), 30_000)?.get_data("/", false);
    ensure!(anonymous.is_err(), "an anonymous client is served");
    let script = "HOME=/other _JAVA_OPTIONS=-XX:VMOptionsFile=vm rookeeper create /a => 0 /a";
    check(folder, &server.addr().to_string(), script)?;
    Ok(server)
}

#[test]
fn every_source_of_the_jvm_is_read() -> Result<()> {
    start_protected(Kind::under_test(), tempdir()?.path()).map(drop)
}

#[test]
fn doctor_lists_what_a_running_java_server_would_lose() -> Result<()> {
    let folder = tempdir()?;
    let _java = start_protected(Kind::Java(Release::V3_9), folder.path())?;
    let secure = format!(
        "rookeeper doctor @$PWD/arguments {REQUIRE}=true -Dzookeeper.ssl.keyStore.password=s3cret \
         -Dzookeeper.admin.serverAddress=127.0.0.1"
    );
    let script = format!(
        "rookeeper doctor zoo.cfg => 1 error: _JAVA_OPTIONS: {REQUIRE}=true would be lost
         rookeeper doctor zoo.cfg => 1 vm: -Djava.security.auth.login.config=
         rookeeper doctor zoo.cfg => 1 password=(hidden) would be lost
         rookeeper doctor zoo.cfg => 1 error: command line: -Dzookeeper.admin.serverAddress=
         {secure} {REQUIRE}=false zoo.cfg => 1 =true would become false
         {secure} zoo.cfg => 0 ! command line: -Djute.maxbuffer=2000000 would be lost
         grep -v fips zoo.cfg > new.cfg; {secure} new.cfg => 0 fips-mode=false would be lost
         {secure} -Djute.maxbuffer=2000000 zoo.cfg => 0 all carry over
         rm vm; rookeeper doctor zoo.cfg => 1 cannot read its options file"
    );
    check(folder.path(), "", &script).map(drop)
}

#[test]
fn settings_without_effect_get_a_warning() -> Result<()> {
    let doctor = format!("rookeeper doctor {} data", ports::free(1));
    let script = format!(
        "KAFKA_OPTS=-Dzookeeper.snapCount=9 {doctor} => 0 ! KAFKA_OPTS: -Dzookeeper.snapCount=9 would be lost
         JAVA_OPTS=-Dzookeeper.ssl.keyStore.password=s3cret {doctor} => 0 ! JAVA_OPTS:
         KAFKA_OPTS='-Dznode.container.maxPerMinute=9 -Dx' {doctor} -Dznode.container.maxPerMinute=9 | grep KAFKA => 1
         {doctor} -Dzookeeper.{PROVIDER} => 0 ! the SASL provider is registered, but no client
         {doctor} -Djava.security.properties=a => 0 this file is not read
         _JAVA_OPTIONS=$'-Dx=\\xff -Dzookeeper.skipACL=yes' {doctor} => 0 ACL checks are disabled
         KAFKA_OPTS=@$PWD/gone {doctor} => 2 KAFKA_OPTS names a file of options that cannot be read
         JVMFLAGS=@$PWD {doctor} => 2 cannot be read
         echo @loop > loop; JVMFLAGS=@loop {doctor} => 2 nest too deeply
         JVMFLAGS='-Dpassword=a -s3cret' {doctor} => 0
         {doctor} --password=s3cret => 2 Unknown option: --password"
    );
    check(tempdir()?.path(), "", &script).map(drop)
}

#[test]
fn a_missing_file_of_options_stops_the_start() -> Result<()> {
    let operands = format!("{} data", ports::free(1));
    let script = format!(
        "JVMFLAGS=@$PWD/gone rookeeper doctor {operands} => 2 would not start
         JVMFLAGS=@$PWD rookeeper doctor {operands} => 2 would not start
         rookeeper doctor --json -XX:VMOptionsFile=$PWD/gone {operands} | grep '^{{' => 0 gone does not exist
         JDK_JAVA_OPTIONS=@$PWD/gone rookeeper server {operands} => 2 gone does not exist
         echo -XX:VMOptionsFile=$PWD/gone > outer; rookeeper server @outer {operands} => 2 outer: options file
         JVMFLAGS='-Dpassword=a @s3cret' rookeeper server {operands} => 2 with a relative path
         CLIENT_JVMFLAGS=@$PWD/gone rookeeper ls / => 2 gone does not exist
         test ! -e data => 0"
    );
    check(tempdir()?.path(), &format!("127.0.0.1:{}", ports::free(1)), &script).map(drop)
}

/// C-190
#[test]
fn a_protection_in_a_variable_that_is_not_read_stops_the_start() -> Result<()> {
    let server = Server::plain(Kind::rookeeper())?;
    let folder = server.folder();
    fs::write(folder.join("server.jaas"), format!("Server {{ {MODULE} user_a=s3cret; }};"))?;
    fs::write(
        folder.join("broker.jaas"),
        format!("Client {{ {MODULE} username=a password=b; }};"),
    )?;

    let operands = format!("{} other", ports::free(1));
    let jaas = "-Djava.security.auth.login.config";
    let all = format!("{jaas}=server.jaas -Dzookeeper.{PROVIDER} {REQUIRE}=true");
    let script = format!(
        "KAFKA_OPTS='{all}' rookeeper doctor {operands} => 2 would not start
         KAFKA_OPTS='{all}' rookeeper server {operands} => 2 KAFKA_OPTS has {REQUIRE}=true
         JAVA_OPTS={jaas}=server.jaas rookeeper server {operands} => 2 into SERVER_JVMFLAGS
         echo {REQUIRE}=true > flags; EXTRA_ARGS=@flags rookeeper server {operands} => 2 EXTRA_ARGS has
         KAFKA_OPTS='{all}' SERVER_JVMFLAGS='{all}' rookeeper doctor {operands} => 0 would start
         KAFKA_OPTS={jaas}=broker.jaas rookeeper doctor {operands} => 0 would start
         KAFKA_OPTS='{all}' rookeeper ls / --config zoo.cfg => 0 zookeeper
         KAFKA_OPTS='{all}' rookeeper server --temporary < /dev/null => 0"
    );
    check(folder, &server.addr().to_string(), &script).map(drop)
}

#[test]
fn an_unusable_jaas_file_for_all_jvms_stops_no_client_command() -> Result<()> {
    let server = Server::plain(Kind::rookeeper())?;
    let flag = "-Djava.security.auth.login.config=gone";
    let script = format!(
        "JAVA_TOOL_OPTIONS={flag} rookeeper 4lw srvr => 0 standalone
         _JAVA_OPTIONS={flag} rookeeper ls => 0 continuing without SASL
         CLIENT_JVMFLAGS={flag} rookeeper ls => 2 gone"
    );
    check(server.folder(), &server.addr().to_string(), &script).map(drop)
}

/// C-191
#[test]
fn passwords_in_agent_options_and_acls_are_not_logged() -> Result<()> {
    let folder = tempdir()?;
    let mut settings = Settings::new(folder.path()).line("audit.enable=true");
    settings.env.push(("JVMFLAGS".into(), "-javaagent:a.jar=user=a,password=s3cret".into()));
    let server = Server::start(Kind::rookeeper(), &settings)?;
    let kept = "digest:c:5w9W4eL3797Y4Wq8AcKUPPk8ha4=:r";
    let script = format!(
        "ROOKEEPER_AUTH=digest:a:s3cret rookeeper shell setAcl / auth:a:s3cret:a,digest:b:s3cret:r,{kept} => 0"
    );
    check(folder.path(), &server.addr().to_string(), &script)?;
    server.wait_for_log("operation=setAcl")?;
    let log = server.log();
    ensure!(log.contains(&format!("auth:a:(hidden):adigest:b:(hidden):r{kept}")), "{log}");
    ensure!(log.contains("-javaagent:a.jar") && !log.contains("s3cret"), "{log}");
    Ok(())
}

/// C-075
#[test]
fn the_scheme_of_an_unknown_provider_is_denied() -> Result<()> {
    let folder = tempdir()?;
    let settings = Settings::new(folder.path()).line("authProvider.2=com.example.Ldap");
    let server = Server::start(Kind::rookeeper(), &settings)?;
    server.wait_for_log("unknown provider")?;
    let enforce = "rookeeper doctor zoo.cfg -Dzookeeper.enforce.auth.{enabled=true,schemes=";
    let script = format!(
        "rookeeper shell create /a x ldap:bob:r => 1 Acl is not valid
         ! rookeeper ls --auth ldap:bob => 0 rejected the credentials
         {enforce}ldap}} => 2 has no provider
         {enforce}digest}} => 2 admits every client
         {enforce}sasl}} -Dzookeeper.{PROVIDER} => 0 unknown provider"
    );
    check(folder.path(), &server.addr().to_string(), &script).map(drop)
}

#[test]
fn any_ipv6_address_may_have_a_scope() -> Result<()> {
    let (folder, host) = (tempdir()?, "0:0:0:0:0:0:0:1%lo");
    let settings = Settings::new(folder.path()).line(format!("clientPortAddress={host}"));
    let server = Server::spawn(Kind::rookeeper(), &settings)?;
    server.wait_for_log("serves clients on [::1]")?;
    let script = format!(
        "rookeeper ls => 0 zookeeper
         rookeeper status => 0 standalone
         ROOKEEPER=$BINARY ZOO_LOG_DIR=. {} --config . status => 0 standalone",
        harness::workspace::root().join("bin/zkServer.sh").display()
    );
    check(folder.path(), &format!("[{host}]:{}", server.addr().port()), &script).map(drop)
}
