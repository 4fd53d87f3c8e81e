use rookeeper_recipes::{Error, Names, Sessions, Target};

/// Binds a name and an alias, and allocates a unique number.
pub async fn run(sessions: Sessions) -> Result<(), Error> {
    let names = Names::new(&sessions, "/names");
    names.bind("shop/database", &Target::at(&["10.0.0.5:5432"])).await?;
    names.bind("database", &Target::alias("shop/database")).await?;
    assert_eq!(names.resolve("database").await?, Some(Target::at(&["10.0.0.5:5432"])));
    println!("order number {}", names.next_number("orders").await?);
    Ok(())
}
