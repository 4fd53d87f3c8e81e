import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.ChildData;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/**
 * The application of the soak test: Curator clients that share a lock and watch a subtree, and a stream of short
 * sessions. The argument is the connect string. After "ready", it answers each line of input with "LINE -> RESULT":
 * "progress" waits until every thread has completed more work, and "finish" stops them and checks the outcome. The
 * caller sets the deadlines. A violation ends the program with exit code 1.
 */
public final class Soak {
    private static final int LOCK_CLIENTS = 4;
    private static final int SESSION_TIMEOUT_MS = 4_000;
    /** One in this many short sessions is not closed, so that the ensemble has to expire it. */
    private static final int ABANDON_EVERY = 5;

    private static final String LOCK = "/soak/lock";
    private static final String WATCHED = "/soak/watched";
    private static final String COUNTER = WATCHED + "/counter";
    private static final byte[] EMPTY = new byte[0];

    /** Increments of the counter that were acknowledged, and those whose reply was lost. */
    private static final AtomicInteger acknowledged = new AtomicInteger();
    private static final AtomicInteger unknown = new AtomicInteger();
    private static final AtomicInteger sessions = new AtomicInteger();
    private static final AtomicInteger events = new AtomicInteger();
    private static volatile boolean isStopped;

    private Soak() {}

    public static void main(String[] args) {
        // Nothing reads the output during a fault, so log lines could block the clients.
        System.setProperty("zookeeper.log.level", "OFF");
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        try {
            run(args[0]);
        } catch (Exception error) {
            fail(error);
        }
        System.exit(0);
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        System.exit(1);
    }

    private static void run(String servers) throws Exception {
        CuratorFramework inspector = connect(servers);
        inspector.create().creatingParentsIfNeeded().forPath(COUNTER);

        List<Worker> workers = new ArrayList<>();
        List<CuratorCache> caches = new ArrayList<>();
        List<CuratorFramework> clients = new ArrayList<>(List.of(inspector));
        for (int number = 0; number < LOCK_CLIENTS; number++) {
            CuratorFramework client = connect(servers);
            clients.add(client);
            caches.add(watch(client));
            workers.add(new Worker(() -> incrementUnderLock(client), 100));
        }
        workers.add(new Worker(() -> runShortSession(servers), 200));
        workers.forEach(Worker::start);
        System.out.println("ready");

        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        while ("progress".equals(input.readLine())) {
            awaitProgress(workers);
            System.out.println("progress -> ok");
        }

        isStopped = true;
        for (Worker worker : workers) {
            worker.join();
        }
        checkOutcome(inspector, caches);
        clients.forEach(CuratorFramework::close);
        System.out.println("finish -> " + acknowledged + " writes under the lock, " + sessions + " short sessions, "
                + events + " cache events");
    }

    private static CuratorFramework connect(String servers) throws InterruptedException {
        CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(servers)
                .ensembleTracker(false)
                // The history checks allow no other value to be written twice.
                .defaultData(EMPTY)
                .sessionTimeoutMs(SESSION_TIMEOUT_MS)
                .connectionTimeoutMs(SESSION_TIMEOUT_MS)
                .retryPolicy(new RetryForever(100))
                .build();
        client.start();
        client.blockUntilConnected();
        return client;
    }

    private static CuratorCache watch(CuratorFramework client) {
        CuratorCache cache = CuratorCache.build(client, WATCHED);
        cache.listenable().addListener((type, before, after) -> events.incrementAndGet());
        cache.start();
        return cache;
    }

    private static void awaitProgress(List<Worker> workers) throws InterruptedException {
        for (Worker worker : workers) {
            // The first completion may be that of a step from before the fault.
            int target = worker.completed.get() + 2;
            while (worker.completed.get() < target) {
                Thread.sleep(10);
            }
        }
    }

    /**
     * Writes the counter if the lock's znode still exists and the counter is unchanged since it was read. So the second
     * condition alone can fail only if another client has held the lock at the same time.
     */
    private static boolean incrementUnderLock(CuratorFramework client) throws Exception {
        Mutex mutex = new Mutex(client);
        try {
            mutex.acquire();
        } catch (KeeperException.NoNodeException error) {
            // The session has expired while it waited.
            return false;
        }

        try {
            int version = client.checkExists().forPath(COUNTER).getVersion();
            // Without Curator, which would repeat a write whose reply was lost.
            ZooKeeper zooKeeper = client.getZookeeperClient().getZooKeeper();
            zooKeeper.multi(List.of(Op.check(mutex.path(), -1), Op.setData(COUNTER, EMPTY, version)));
            acknowledged.incrementAndGet();
            return true;
        } catch (KeeperException.BadVersionException error) {
            throw new IllegalStateException("two clients held the lock at once", error);
        } catch (KeeperException error) {
            requireSessionError(error);
            unknown.incrementAndGet();
            return false;
        } finally {
            mutex.release();
        }
    }

    /** Leaves an ephemeral znode and two watches that never fire, all of which the server must free. */
    private static boolean runShortSession(String servers) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        Session session = new Session(servers, event -> connected.countDown());
        try {
            if (!connected.await(SESSION_TIMEOUT_MS, TimeUnit.MILLISECONDS)) {
                return false;
            }
            String path = WATCHED + "/session-" + session.getSessionId();
            session.create(path, EMPTY, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
            session.exists(path + "-absent", true);
            session.addWatch(path + "-absent", AddWatchMode.PERSISTENT_RECURSIVE);

            if (sessions.incrementAndGet() % ABANDON_EVERY == 0) {
                session.disconnect();
            }
            return true;
        } catch (KeeperException error) {
            requireSessionError(error);
            return false;
        } finally {
            session.close();
        }
    }

    /** Rethrows an error that neither a lost connection nor an expired session explains. */
    private static void requireSessionError(KeeperException error) throws KeeperException {
        switch (error.code()) {
            case CONNECTIONLOSS, SESSIONEXPIRED, SESSIONMOVED, NONODE -> { }
            default -> throw error;
        }
    }

    /** The counter has each acknowledged write, every short session ends, and each cache shows the final state. */
    private static void checkOutcome(CuratorFramework inspector, List<CuratorCache> caches) throws Exception {
        // A write brings the inspector's member up to date.
        inspector.setData().forPath("/soak");
        Stat counter = inspector.checkExists().forPath(COUNTER);
        int excess = counter.getVersion() - acknowledged.get();
        if (excess < 0 || excess > unknown.get()) {
            throw new IllegalStateException("the counter is " + counter.getVersion() + " after " + acknowledged
                    + " acknowledged writes and " + unknown + " without a reply");
        }

        System.out.println("waiting for the short sessions to expire");
        while (inspector.getChildren().forPath(WATCHED).size() > 1) {
            Thread.sleep(10);
        }

        for (CuratorCache cache : caches) {
            System.out.println("waiting for a cache that has " + paths(cache));
            while (!paths(cache).equals(Set.of(WATCHED, COUNTER))
                    || !cache.get(COUNTER).orElseThrow().getStat().equals(counter)) {
                Thread.sleep(10);
            }
        }
    }

    private static Set<String> paths(CuratorCache cache) {
        return cache.stream().map(ChildData::getPath).collect(Collectors.toSet());
    }

    private interface Step {
        /** Returns false if a fault has interrupted the step. */
        boolean run() throws Exception;
    }

    /** Repeats a step, with a pause after each. */
    private static final class Worker extends Thread {
        final AtomicInteger completed = new AtomicInteger();
        private final Step step;
        private final int pauseMs;

        Worker(Step step, int pauseMs) {
            this.step = step;
            this.pauseMs = pauseMs;
        }

        @Override
        public void run() {
            try {
                while (!isStopped) {
                    if (step.run()) {
                        completed.incrementAndGet();
                    }
                    Thread.sleep(pauseMs);
                }
            } catch (Exception error) {
                fail(error);
            }
        }
    }

    private static final class Mutex extends InterProcessMutex {
        Mutex(CuratorFramework client) {
            super(client, LOCK);
        }

        String path() {
            return getLockPath();
        }
    }

    // ZooKeeper's own close() can throw InterruptedException.
    @SuppressWarnings("try")
    private static final class Session extends ZooKeeper {
        Session(String servers, Watcher watcher) throws Exception {
            super(servers, SESSION_TIMEOUT_MS, watcher);
        }

        /** Closes the connection without closing the session, as a crash of the client would. */
        void disconnect() {
            cnxn.disconnect();
        }
    }
}
