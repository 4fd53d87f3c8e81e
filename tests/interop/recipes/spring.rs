//! Interoperability with a Spring Boot application that uses Spring Cloud Zookeeper.

use anyhow::{Context, Result};
use harness::ForeignClient;
use harness::library::recipes::{block_on, eventually, expect, sessions_on, test_bed};
use rookeeper_recipes::{Configuration, OUT_OF_SERVICE, ServiceInstance, Services, Sessions, UP};

#[test]
fn interoperates_with_a_spring_boot_application() -> Result<()> {
    let bed = test_bed()?;
    block_on(async {
        let sessions = sessions_on(&bed).await?;
        let configuration = Configuration::new(&sessions, "shop", &["dev"]);
        configuration
            .publish("shop", &[("pool.size", Some("10")), ("title", Some("Shop"))])
            .await?;
        configuration.publish("shop,dev", &[("pool.size", Some("2"))]).await?;
        let mut spring = ForeignClient::on_spring(&bed.endpoint(), bed.credentials.folder())?;
        check_configuration(&configuration, &mut spring)
            .await
            .context("Spring reads our configuration")?;
        check_spring_discovers_us(&sessions, &mut spring)
            .await
            .context("Spring discovers our instance")?;
        check_we_discover_spring(&sessions, spring).await.context("we discover the Spring instance")
    })
}

/// Spring reads the published configuration and follows its changes.
async fn check_configuration(
    configuration: &Configuration,
    spring: &mut ForeignClient,
) -> Result<()> {
    expect("inherited", &spring.call("property title")?, &"Shop")?;
    expect("the profile's property", &spring.call("property pool.size")?, &"2")?;
    configuration.publish("shop,dev", &[("pool.size", Some("3"))]).await?;
    eventually("the new configuration", async || Ok(spring.call("property pool.size")? == "3"))
        .await
}

/// Spring discovers the Rust instance while it is in service.
async fn check_spring_discovers_us(sessions: &Sessions, spring: &mut ForeignClient) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let mine = ServiceInstance::new("stock", "rust-1", "127.0.0.1", 81);
    let mut mine = services.register(mine.with_metadata(&[("zone", "a")])).await?;
    let found = "[http://127.0.0.1:81 {instance_status=UP, zone=a}]";
    expect("our instance", &spring.call("instances stock")?, &found)?;
    expect("Spring's choice", &spring.call("choose stock")?, &"http://127.0.0.1:81")?;
    mine.update(|it| it.with_status(OUT_OF_SERVICE)).await?;
    eventually("the new status", async || Ok(spring.call("choose stock")? == "null")).await?;
    mine.unregister().await?;
    expect("our instance", &spring.call("instances stock")?, &"[]")
}

/// The Rust client discovers the Spring instance and can take it out of service.
async fn check_we_discover_spring(sessions: &Sessions, mut spring: ForeignClient) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let it =
        services.instances("shop").await?.pop().context("Spring's instance is not registered")?;
    expect("status", &it.status(), &UP)?;
    expect("Spring's view", &spring.call("choose shop")?, &it.uri())?;
    let out = |it: ServiceInstance| it.with_status(OUT_OF_SERVICE);
    expect("an instance", &services.update("shop", &it.id, out).await?, &true)?;
    expect("Spring's view", &spring.call("choose shop")?, &"null")?;
    spring.shutdown()?;
    expect("instances", &services.instances("shop").await?.len(), &0)
}
