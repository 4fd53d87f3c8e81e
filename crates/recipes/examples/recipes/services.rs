use rookeeper_recipes::{Error, ServiceInstance, Services, Sessions, Strategy};

/// Registers a service instance and picks one for a request.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let services = Services::new(&sessions, "/services");
    let me = ServiceInstance::new("orders", "orders-7", "10.0.0.7", 8080).with_metadata(&[]);
    let registration = services.register(me).await?;

    let orders = services.provider("orders", Strategy::RoundRobin).await?;
    if let Some(instance) = orders.pick() {
        println!("calling {}", instance.uri());
    }
    registration.unregister().await
}
