//! One tree with an application of Spring Boot and Spring Cloud Zookeeper.

use anyhow::{Context, Result};
use compat::Partner;
use rookeeper_recipes::{Configuration, OUT_OF_SERVICE, ServiceInstance, Services, Sessions, UP};

use crate::{block_on, expect, sessions, start, within};

#[test]
fn a_spring_boot_application_is_one_of_us() -> Result<()> {
    let (folder, server) = start()?;
    block_on(async {
        let sessions = sessions(&server).await?;
        let configuration = Configuration::new(&sessions, "shop", &["dev"]);
        configuration
            .publish("shop", &[("pool.size", Some("10")), ("title", Some("Shop"))])
            .await?;
        configuration.publish("shop,dev", &[("pool.size", Some("2"))]).await?;
        let mut spring = Partner::on_spring(&server.addr().to_string(), folder.path())?;
        configures(&configuration, &mut spring).await.context("Spring reads our configuration")?;
        finds(&sessions, &mut spring).await.context("Spring discovers our instance")?;
        is_found(&sessions, spring).await.context("we discover the Spring instance")
    })
}

/// It reads what we publish, and follows.
async fn configures(configuration: &Configuration, spring: &mut Partner) -> Result<()> {
    expect("inherited", &spring.ask("property title")?, &"Shop")?;
    expect("of its profile", &spring.ask("property pool.size")?, &"2")?;
    configuration.publish("shop,dev", &[("pool.size", Some("3"))]).await?;
    let follows = async {
        while spring.ask("property pool.size")? != "3" {}
        Ok::<(), anyhow::Error>(())
    };
    within("the new configuration", follows).await?
}

/// It finds our instance while that takes requests.
async fn finds(sessions: &Sessions, spring: &mut Partner) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let mine = ServiceInstance::new("stock", "rust-1", "127.0.0.1", 81);
    let mut mine = services.register(mine.with_metadata(&[("zone", "a")])).await?;
    let found = "[http://127.0.0.1:81 {instance_status=UP, zone=a}]";
    expect("our instance", &spring.ask("instances stock")?, &found)?;
    expect("its choice", &spring.ask("choose stock")?, &"http://127.0.0.1:81")?;
    mine.update(|it| it.with_status(OUT_OF_SERVICE)).await?;
    let follows = async {
        while spring.ask("choose stock")? != "null" {}
        Ok::<(), anyhow::Error>(())
    };
    within("the new status", follows).await??;
    mine.unregister().await?;
    expect("our instance", &spring.ask("instances stock")?, &"[]")
}

/// We find it while it is there, and can take it out of service.
async fn is_found(sessions: &Sessions, mut spring: Partner) -> Result<()> {
    let services = Services::new(sessions, "/services");
    let it = services.instances("shop").await?.pop().context("it is not registered")?;
    expect("status", &it.status(), &UP)?;
    expect("its own view", &spring.ask("choose shop")?, &it.uri())?;
    let out = |it: ServiceInstance| it.with_status(OUT_OF_SERVICE);
    expect("an instance", &services.update("shop", &it.id, out).await?, &true)?;
    expect("its own view", &spring.ask("choose shop")?, &"null")?;
    spring.leave()?;
    expect("instances", &services.instances("shop").await?.len(), &0)
}
