//! Every operation and each of its errors.

use std::time::Duration;

use anyhow::{Result, ensure};
use rookeeper_client::{
    Acl, Create, CreateError, Delete, DeleteError, ErrorCode, Id, MultiError, OpResult, Perms,
    ReadError, RequestError, Set, SetAclError, SetError, State,
};

use super::{Fixture, block_on, expect};

pub fn basic_operations_work(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let client = fixture.connect().await?;
        let created = client.create("/a", b"1").await?;
        expect(&created.path, &"/a".to_owned())?;
        expect(&client.exists("/a").await?, &Some(created.stat))?;
        expect(&client.exists("/b").await?, &None)?;
        let stat = client.set("/a", b"22").version(0).await?;
        let node = client.get("/a").await?;
        expect(&(node.data.as_slice(), node.is_null, node.stat), &(b"22".as_slice(), false, stat))?;
        let null = client.create("/a/null", b"").without_data().await?;
        ensure!(client.get(&null.path).await?.is_null, "the data is not null");

        let numbered = client.create("/a/n-", b"").sequential().ephemeral().await?;
        ensure!(numbered.path.starts_with("/a/n-00"), "{numbered:?}");
        let owner = client.status().session.map(|session| session.0);
        expect(&Some(numbered.stat.ephemeral_owner), &owner)?;
        let bare = client.create("/a/", b"").sequential().await?;
        ensure!(bare.path.len() == "/a/0000000000".len(), "{bare:?}");
        let container = client.create("/a/container", b"").container().await?;
        let mut names = client.children("/a").await?.names;
        names.sort();
        let expected = [&bare, &container, &numbered, &null];
        let last = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
        expect(&names, &expected.iter().map(|created| last(&created.path)).collect())?;
        expect(&client.count_descendants("/").await?, &5)?;
        expect(&client.ephemerals("/a").await?, &vec![numbered.path])?;

        let acl = [Acl::world(Perms::READ | Perms::DELETE | Perms::ADMIN)];
        let stat = client.set_acl("/a/null", &acl).version(0).await?;
        expect(&client.acl("/a/null").await?, &(acl.to_vec(), stat))?;
        client.sync("/a").await?;
        client.delete("/a/null").version(0).await?;
        expect(&client.exists("/a/null").await?, &None)?;
        let many = client.get_many(&["/a", "/b"]).await?;
        ensure!(many[0].as_ref().is_ok_and(|node| node.data == b"22"), "{many:?}");
        expect(&many[1], &Err(ReadError::NoNode))?;
        let each = client.get_each(["/a", "relative", "/b"]).await;
        expect(&[&each[0], &each[2]], &[&many[0], &many[1]])?;
        ensure!(matches!(each[1], Err(ReadError::Failed(RequestError::InvalidPath { .. }))));
        let (acl, stat) = client.acl("/a").await?;
        let metadata = client.metadata_each(["/a", "/a"]).await;
        ensure!(
            metadata.iter().all(|it| it.as_ref().is_ok_and(|it| *it.acl == acl && it.stat == stat))
        );
        ensure!(client.who_am_i().await?.iter().any(|id| id.scheme() == "ip"), "no ip identity");
        client.config().await?;

        client.close().await;
        expect(&client.status().state, &State::Closed)?;
        ensure!(client.get("/a").await.is_err(), "a read succeeded after the close");
        // Ephemeral znodes are gone once the close is confirmed.
        let after = fixture.connect().await?;
        after.sync("/").await?;
        ensure!(
            !after.children("/a").await?.names.iter().any(|name| name.starts_with("n-")),
            "the ephemeral znode outlived its session"
        );
        Ok(())
    })
}

pub fn errors_have_distinct_variants(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let client = fixture.connect().await?;
        client.create("/a", b"").await?;
        client.create("/a/b", b"").ephemeral().await?;
        let refused = |outcome: Result<_, CreateError>| outcome.map(|_| ());
        expect(&refused(client.create("/a", b"").await), &Err(CreateError::NodeExists))?;
        expect(&refused(client.create("/x/y", b"").await), &Err(CreateError::NoNode))?;
        expect(
            &refused(client.create("/a/b/c", b"").await),
            &Err(CreateError::NoChildrenForEphemerals),
        )?;
        expect(&refused(client.create("/c", b"").acl(&[]).await), &Err(CreateError::InvalidAcl))?;
        let both = client.create("/c", b"").container().sequential().await;
        expect(&refused(both), &Err(RequestError::Refused(ErrorCode::BadArguments).into()))?;
        // TTL nodes are disabled on this server.
        let short = client.create("/c", b"").ttl(Duration::from_secs(9)).await;
        ensure!(matches!(short, Err(CreateError::Failed(RequestError::Refused(_)))), "{short:?}");
        let invalid = client.create("/c/", b"").await;
        ensure!(
            matches!(invalid, Err(CreateError::Failed(RequestError::InvalidPath { .. }))),
            "{invalid:?}"
        );

        expect(&client.get("/x").await, &Err(ReadError::NoNode))?;
        expect(&client.set("/x", b"").await, &Err(SetError::NoNode))?;
        expect(&client.set("/a", b"").version(9).await, &Err(SetError::BadVersion))?;
        expect(&client.delete("/x").await, &Err(DeleteError::NoNode))?;
        expect(&client.delete("/a").await, &Err(DeleteError::NotEmpty))?;
        expect(&client.delete("/a/b").version(9).await, &Err(DeleteError::BadVersion))?;
        expect(&client.set_acl("/a", &[]).await, &Err(SetAclError::InvalidAcl))?;

        // The ACLs are set at creation, because Java's leader may still check a write against the
        // old ACL after a follower has answered a setACL (C-027).
        client.create("/read", b"").acl(&[Acl::world(Perms::READ)]).await?;
        client.create("/add", b"").acl(&[Acl::world(Perms::READ | Perms::CREATE)]).await?;
        client.create("/add/b", b"").ephemeral().await?;
        expect(&client.set("/read", b"").await, &Err(SetError::NoAuth))?;
        expect(&client.delete("/add/b").await, &Err(DeleteError::NoAuth))?;
        expect(&refused(client.create("/read/c", b"").await), &Err(CreateError::NoAuth))
    })
}

pub fn subtrees_are_created_and_deleted(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let client = fixture.connect().await?;
        let acl = [Acl::world(Perms::READ | Perms::CREATE | Perms::DELETE)];
        client.create("/a/b/c/", b"1").parents().sequential().ephemeral().acl(&acl).await?;
        let (parent_acl, parent) = client.acl("/a/b").await?;
        expect(&(parent_acl, parent.ephemeral_owner, parent.data_length), &(acl.to_vec(), 0, 0))?;

        // More children than are deleted at a time.
        for number in 0..300 {
            client.create(&format!("/a/wide/{number}/leaf"), b"").parents().await?;
        }
        client.create("/ab", b"").await?;
        client.delete_subtree("/a").await?;
        expect(&client.children("/").await?.names, &vec!["ab".to_owned()])?;
        expect(&client.delete_subtree("/a").await, &Err(DeleteError::NoNode))?;

        let unrooted = fixture.connect_to_one().1.await?;
        for path in ["/", "/zookeeper"] {
            let refusal = unrooted.delete_subtree(path).await.map_err(|error| error.code());
            expect(&refusal, &Err(Some(ErrorCode::BadArguments)))?;
        }
        ensure!(client.exists("/ab").await?.is_some(), "a refused deletion removed a znode");

        let astray =
            fixture.bed.client_for(&format!("{}/absent", fixture.connect_string())).await?;
        let refusal = astray.create("/a/b", b"").parents().await;
        ensure!(matches!(refusal, Err(CreateError::Failed(RequestError::NoChroot { .. }))));
        Ok(())
    })
}

pub fn multi_is_atomic(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let client = fixture.connect().await?;
        let whole = client
            .multi()
            .create(Create::new("/a", b"1"))
            .check("/a", 0)
            .set(Set::new("/a", b"2").version(0))
            .create(Create::new("/a/n-", b"").sequential())
            .create(Create::new("/gone", b""))
            .delete(Delete::new("/gone"))
            .await?;
        let [
            OpResult::Created(a),
            OpResult::Checked,
            OpResult::Set(stat),
            OpResult::Created(n),
            _,
            OpResult::Deleted,
        ] = whole.as_slice()
        else {
            anyhow::bail!("{whole:?}");
        };
        expect(&(a.path.as_str(), stat.version, n.path.as_str()), &("/a", 1, "/a/n-0000000000"))?;
        let part =
            client.multi().set(Set::new("/a", b"3")).check("/a", 7).delete(Delete::new("/x"));
        let refused = MultiError::Part { part: 1, code: ErrorCode::BadVersion };
        expect(&part.await, &Err(refused))?;
        expect(&client.get("/a").await?.data, &b"2".to_vec())?;
        expect(&client.multi().await, &Ok(vec![]))
    })
}

pub fn acls_require_credentials(fixture: &mut Fixture) -> Result<()> {
    block_on(async {
        let owner = fixture.connect().credentials("digest", b"user:password").await?;
        let creator = [Acl { perms: Perms::ALL, id: Id::new("auth", "") }];
        owner.create("/creator", b"").acl(&creator).await?;
        // With TLS or SASL, the creator has further identities, which all clients share.
        let (mut mine, _) = owner.acl("/creator").await?;
        mine.retain(|acl| acl.id.scheme() == "digest");
        owner.create("/mine", b"secret").acl(&mine).await?;

        let other = fixture.connect().await?;
        other.sync("/").await?;
        expect(&other.get("/mine").await, &Err(ReadError::NoAuth))?;
        other.authenticate("digest", b"user:password");
        expect(&other.get("/mine").await?.data, &b"secret".to_vec())?;
        // No server supports this scheme.
        let refused = fixture.connect().credentials("unheard-of", b"").await;
        ensure!(refused.is_err(), "invalid credentials were accepted");
        Ok(())
    })
}
