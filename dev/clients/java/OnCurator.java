import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.CuratorWatcher;
import org.apache.curator.framework.api.transaction.CuratorTransactionResult;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.data.Stat;

/** What programs do with Curator's framework and recipes, through a server that is killed and started again. */
public final class OnCurator {
    /** One for each source: what comes first of several is chance. */
    private static final Check.Heard STATES = new Check.Heard();
    private static final Check.Heard RESULTS = new Check.Heard();
    private static final Check.Heard CACHED = new Check.Heard();
    private static final Check.Heard WATCHED = new Check.Heard();
    private static final Check.Heard ROLES = new Check.Heard();

    private OnCurator() {}

    public static void main(String[] args) throws Exception {
        // Two hosts: a connection that hangs costs half the session's time, not all of it.
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(args[0] + "," + args[0])
                .sessionTimeoutMs(30_000).connectionTimeoutMs(10_000).retryPolicy(new RetryForever(100))
                .namespace("app").authorization("digest", Check.bytes("owner:secret")).build();
        client.getConnectionStateListenable().addListener((framework, state) -> STATES.add(state.toString()));
        client.start();
        STATES.await("CONNECTED");
        znodes(client);
        transactions(client);
        background(client);

        CuratorCache cache = CuratorCache.build(client, "/settings");
        cache.listenable().addListener(CuratorCacheListener.builder()
                .forCreatesAndChanges((old, now) -> CACHED.add(now.getPath() + " is " + new String(now.getData())))
                .forInitialized(() -> CACHED.add("initialized")).build());
        cache.start();
        CACHED.await("initialized");
        client.watchers().add().withMode(AddWatchMode.PERSISTENT_RECURSIVE)
                .usingWatcher((CuratorWatcher) event ->
                        WATCHED.add(event.getType() + " " + event.getPath())).forPath("/settings");
        PersistentNode mine = new PersistentNode(client, CreateMode.EPHEMERAL, false, "/mine", Check.bytes("here"));
        mine.start();
        Check.that("a node is kept", mine.waitForInitialCreate(30, TimeUnit.SECONDS));
        InterProcessMutex lock = new InterProcessMutex(client, "/lock");
        lock.acquire();
        LeaderLatch latch = new LeaderLatch(client, "/leader", "a");
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                ROLES.add("leads");
            }

            @Override
            public void notLeader() {
                ROLES.add("leads no longer");
            }
        });
        latch.start();
        ROLES.await("leads");
        long session = client.getZookeeperClient().getZooKeeper().getSessionId();

        Check.ask("kill and restart");
        STATES.await("SUSPENDED");
        ROLES.await("leads no longer");
        // Waits for the server.
        client.create().forPath("/late");
        // The latch decides anew who leads once it is connected.
        ROLES.await("leads");
        Check.equal("same session", session, client.getZookeeperClient().getZooKeeper().getSessionId());
        client.setData().forPath("/settings/a", Check.bytes("3"));
        WATCHED.await("NodeDataChanged /settings/a");
        CACHED.await("/settings/a is 3");
        Check.equal("the node is there", session, client.checkExists().forPath("/mine").getEphemeralOwner());
        Check.equal("the lock is held", 1, lock.getParticipantNodes().size());
        lock.release();
        Check.equal("the lock is free", 0, lock.getParticipantNodes().size());

        latch.close();
        mine.close();
        cache.close();
        client.delete().guaranteed().deletingChildrenIfNeeded().forPath("/settings");
        Check.that("deleted with all below", client.checkExists().forPath("/settings") == null);
        client.close();
        System.out.println("done");
    }

    private static void znodes(CuratorFramework client) throws Exception {
        client.create().creatingParentsIfNeeded().forPath("/settings/a", Check.bytes("1"));
        client.create().orSetData().forPath("/settings/a", Check.bytes("2"));
        Stat stat = new Stat();
        Check.equal("data", "2", new String(client.getData().storingStatIn(stat).forPath("/settings/a")));
        Check.equal("version", 1, stat.getVersion());
        try {
            client.setData().withVersion(0).forPath("/settings/a");
            throw new AssertionError("an old version is taken");
        } catch (KeeperException.BadVersionException e) {
            System.out.println("ok an old version is refused");
        }
        String path = client.create().withProtection().withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath("/task-");
        Check.that("protected sequential", path.matches("/_c_[0-9a-f-]{36}-task-0000000001"));
        client.create().compressed().withACL(Ids.CREATOR_ALL_ACL).forPath("/secret", Check.bytes("words"));
        Check.equal("compressed", "words", new String(client.getData().decompressed().forPath("/secret")));
        Check.equal("owned", Check.identities("digest:" + Check.OWNER), Check.ids(client.getACL().forPath("/secret")));
    }

    private static void transactions(CuratorFramework client) throws Exception {
        List<CuratorTransactionResult> results = client.transaction().forOperations(
                client.transactionOp().create().forPath("/both"),
                client.transactionOp().setData().forPath("/both", Check.bytes("x")),
                client.transactionOp().check().withVersion(1).forPath("/both"),
                client.transactionOp().delete().forPath("/both"));
        Check.equal("transaction", 4, results.size());
    }

    private static void background(CuratorFramework client) throws Exception {
        client.getChildren().inBackground((framework, event) -> RESULTS.add("children " + event.getChildren()))
                .forPath("/settings");
        RESULTS.await("children [a]");
    }
}
