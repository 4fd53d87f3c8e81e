//! Fetches jars with Maven.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::pins::{JARS, Jars, MAVEN_DEPENDENCY};
use super::{Item, client, text};
use crate::workspace::{cache, root};

/// Logback configuration: one line per event on standard error, without the default debug output.
const LOGBACK: &str = r#"<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%d{HH:mm:ss.SSS} %-5level [%thread] %logger{0} - %msg%n%ex</pattern></encoder>
  </appender>
  <root level="${zookeeper.log.level:-INFO}"><appender-ref ref="out"/></root>
</configuration>
"#;

/// The equivalent configuration for releases that use log4j.
const LOG4J: &str = "log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.target=System.err
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d{HH:mm:ss,SSS} %-5p [%t] %c{1} - %m%n
";

/// Dependencies that no test needs: OpenSSL for every platform, and artifacts that old poms list
/// but no registry has.
const EXCLUDED: &[&str] = &[
    "io.netty:netty-tcnative-boringssl-static",
    "com.sun.jmx:jmxri",
    "com.sun.jdmk:jmxtools",
    "javax.jms:jms",
    "junit:junit",
];

/// Surefire downloads its JUnit runner only when it has a test to run.
const EMPTY_TEST: &str = "class EmptyTest { @org.junit.jupiter.api.Test void passes() {} }";

pub(super) fn items() -> Result<Vec<Item>> {
    JARS.iter().map(item).chain([tutorial()]).collect()
}

/// A Maven repository with which `examples/java` builds and runs offline. It is apart from
/// `~/.m2`, which may be emptied while the stamp in `.cache` remains.
fn tutorial() -> Result<Item> {
    let pom = fs::read_to_string(root().join("examples/java/pom.xml"))?;
    Ok(Item {
        name: "Java tutorial (Maven)".into(),
        folder: cache().join("java/tutorial"),
        recipe: pom.clone(),
        make: Box::new(move |folder| make_repository(folder, &pom)),
    })
}

fn make_repository(folder: &Path, pom: &str) -> Result<()> {
    let tests = folder.join("src/test/java");
    fs::create_dir_all(&tests)?;
    fs::write(tests.join("EmptyTest.java"), EMPTY_TEST)?;
    let repository = format!("-Dmaven.repo.local={}", text(&folder.join("repository"))?);
    run_maven(folder, pom, &[&repository, "test", "exec:help"])
}

fn item(jars: &'static Jars) -> Result<Item> {
    let pom = pom(jars.artifacts)?;
    Ok(Item {
        name: format!("jars {} (Maven)", jars.name),
        folder: cache().join("java").join(jars.name),
        recipe: [&pom, MAVEN_DEPENDENCY, LOGBACK, LOG4J].concat(),
        make: Box::new(move |folder| make(folder, &pom)),
    })
}

fn make(folder: &Path, pom: &str) -> Result<()> {
    let conf = folder.join("conf");
    fs::create_dir(&conf)?;
    fs::write(conf.join("logback.xml"), LOGBACK)?;
    fs::write(conf.join("log4j.properties"), LOG4J)?;
    let to = format!("-DoutputDirectory={}", text(&folder.join("lib"))?);
    run_maven(folder, pom, &[MAVEN_DEPENDENCY, &to])
}

fn run_maven(folder: &Path, pom: &str, args: &[&str]) -> Result<()> {
    fs::write(folder.join("pom.xml"), pom)?;
    // Each run is short, so the JVM's optimizing compiler would only waste CPU time.
    fs::create_dir(folder.join(".mvn"))?;
    fs::write(folder.join(".mvn/jvm.config"), "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")?;
    client("mvn", folder, &[&["--quiet", "--batch-mode", "--no-transfer-progress"], args].concat())
}

/// A project whose only purpose is to depend on `artifacts`.
fn pom(artifacts: &[&str]) -> Result<String> {
    let mut pom = String::from("<project>\n  <modelVersion>4.0.0</modelVersion>\n");
    pom += "  <groupId>rookeeper</groupId><artifactId>fetch</artifactId><version>1</version><packaging>pom</packaging>\n";
    pom += "  <dependencies>\n";
    for coordinates in artifacts {
        let mut parts = coordinates.split(':');
        let mut part =
            || parts.next().with_context(|| format!("{coordinates} is not group:artifact:version"));
        let (group, artifact, version) = (part()?, part()?, part()?);
        writeln!(pom, "    <dependency>{}<version>{version}</version>", names(group, artifact))?;
        writeln!(pom, "      <exclusions>{}</exclusions>\n    </dependency>", exclusions())?;
    }
    Ok(pom + "  </dependencies>\n</project>\n")
}

fn exclusions() -> String {
    let pairs = EXCLUDED.iter().filter_map(|excluded| excluded.split_once(':'));
    pairs
        .map(|(group, artifact)| format!("<exclusion>{}</exclusion>", names(group, artifact)))
        .collect()
}

fn names(group: &str, artifact: &str) -> String {
    format!("<groupId>{group}</groupId><artifactId>{artifact}</artifactId>")
}
