import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.CachedAtomicLong;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicInteger;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessLock;
import org.apache.curator.framework.recipes.locks.InterProcessMultiLock;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.locks.Revoker;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.nodes.PersistentTtlNode;
import org.apache.curator.framework.recipes.queue.DistributedDelayQueue;
import org.apache.curator.framework.recipes.queue.DistributedIdQueue;
import org.apache.curator.framework.recipes.queue.DistributedPriorityQueue;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.framework.recipes.shared.SharedValue;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceCache;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.details.ServiceCacheListener;
import org.apache.zookeeper.CreateMode;

/**
 * Uses Curator's recipes as it is told: a line is a command and its words, and is answered by the same line, an arrow
 * and what came of it. Commands run side by side.
 */
public final class Recipes {
    private static CuratorFramework client;
    private static final LinkedBlockingQueue<Lease> LEASES = new LinkedBlockingQueue<>();
    private static final Map<String, Object> KEPT = new ConcurrentHashMap<>();
    private static final Map<String, Future<Object>> BEGUN = new ConcurrentHashMap<>();
    private static final Map<String, Callable<?>> RELEASES = new ConcurrentHashMap<>();

    private Recipes() {}

    public static void main(String[] args) throws Exception {
        client = CuratorFrameworkFactory.newClient(args[0], 10_000, 10_000, new RetryForever(100));
        client.start();
        client.blockUntilConnected();
        System.out.println("ready");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String told = line;
            startThread(() -> answer(told));
        }
        client.close();
    }

    private static void startThread(Runnable work) {
        Thread thread = new Thread(work);
        thread.setDaemon(true);
        thread.start();
    }

    private static void answer(String line) {
        try {
            System.out.println(line + " -> " + carryOut(line.split(" ")));
        } catch (Throwable e) {
            System.out.println(line + " -> failed: " + e);
            e.printStackTrace();
        }
    }

    private static Object carryOut(String[] words) throws Exception {
        String path = words[1];
        switch (words[0]) {
            case "begin":
                FutureTask<Object> task = new FutureTask<>(() -> carryOut(Arrays.copyOfRange(words, 2, words.length)));
                BEGUN.put(words[1], task);
                startThread(task);
                return "begun";
            case "outcome":
                return BEGUN.get(words[1]).isDone() ? BEGUN.get(words[1]).get() : "pending";
            case "acquire":
                return acquire(words[1], words[2], words[3]);
            case "release":
                RELEASES.remove(path + " " + words[2]).call();
                return "released";
            case "count-under":
                return countUnder(path, words[2], words[3], Integer.parseInt(words[4]));
            case "lease":
                LEASES.add(new InterProcessSemaphoreV2(client, path, Integer.parseInt(words[2])).acquire());
                return "leased";
            case "return-lease":
                LEASES.take().close();
                return "returned";
            case "compare-under":
                return compareUnder(path, words[2], words[3], Integer.parseInt(words[4]));
            case "write-under":
                return writeUnder(path, words[2], words[3], Integer.parseInt(words[4]));
            case "give-back":
                return giveBack(path);
            case "revoke":
                Revoker.attemptRevoke(client, new InterProcessMutex(client, path).getParticipantNodes().iterator().next());
                return "asked";
            case "append":
                return append(path, Integer.parseInt(words[2]));
            case "numbers":
                CachedAtomicLong cached =
                        new CachedAtomicLong(new DistributedAtomicLong(client, path, new RetryForever(10)), 7);
                StringBuilder numbers = new StringBuilder();
                for (int i = 0; i < Integer.parseInt(words[2]); i++) {
                    numbers.append(' ').append(cached.next().postValue());
                }
                return numbers.toString().trim();
            case "keep":
                PersistentNode node = new PersistentNode(client, CreateMode.EPHEMERAL, false, path, bytes(words[2]));
                KEPT.put(path, node);
                node.start();
                return node.waitForInitialCreate(30, TimeUnit.SECONDS) ? "there" : "not there";
            case "keep-for":
                PersistentTtlNode touched = new PersistentTtlNode(client, path, Long.parseLong(words[2]), bytes("java"));
                KEPT.put(path, touched);
                touched.start();
                return touched.waitForInitialCreate(30, TimeUnit.SECONDS) ? "there" : "not there";
            case "let-go":
                ((AutoCloseable) KEPT.remove(path)).close();
                return "let go";
            case "put":
                return put(path, words[2], Arrays.copyOfRange(words, 3, words.length));
            case "take":
                return take(path, words[2], Integer.parseInt(words[3]));
            case "set-barrier":
                new DistributedBarrier(client, path).setBarrier();
                return "set";
            case "remove-barrier":
                new DistributedBarrier(client, path).removeBarrier();
                return "removed";
            case "wait-on-barrier":
                new DistributedBarrier(client, path).waitOnBarrier();
                return "free";
            case "meet":
                DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, path, Integer.parseInt(words[2]));
                barrier.enter();
                barrier.leave();
                return "met";
            case "add":
                return add(path, words[2], Integer.parseInt(words[3]));
            case "follow":
                CuratorCache cache = CuratorCache.build(client, path);
                KEPT.put(path, cache);
                cache.start();
                return "following";
            case "seen":
                Map<String, String> seen = new TreeMap<>();
                ((CuratorCache) KEPT.get(path)).stream().forEach(data -> seen.put(data.getPath(), text(data.getData())));
                return seen;
            case "join":
                GroupMember member = new GroupMember(client, path, words[2]);
                KEPT.put(path, member);
                member.start();
                return "joined";
            case "members":
                return new TreeMap<>(((GroupMember) KEPT.get(path)).getCurrentMembers()).keySet();
            case "register":
                ServiceInstance<String> instance = ServiceInstance.<String>builder().name(words[2]).id(words[3])
                        .address("10.0.0.1").port(Integer.parseInt(words[4])).payload("text").build();
                discovery(path).registerService(instance);
                return "registered";
            case "instances":
                List<String> found = new ArrayList<>();
                for (ServiceInstance<String> it : discovery(path).queryForInstances(words[2])) {
                    found.add(it.getId() + "@" + it.getAddress() + ":" + it.getPort() + "/" + it.getPayload());
                }
                found.sort(null);
                return found;
            case "await-instances":
                return awaitInstances(path, words[2], Integer.parseInt(words[3]));
            default:
                throw new IllegalArgumentException(words[0]);
        }
    }

    /** Returns once `name` holds `path`. One thread holds it until `release`, because locks belong to threads. */
    private static String acquire(String kind, String path, String name) throws Exception {
        CompletableFuture<String> held = new CompletableFuture<>();
        CountDownLatch released = new CountDownLatch(1);
        FutureTask<Void> holder = new FutureTask<>(() -> {
            try {
                during(kind, path, name, () -> {
                    held.complete("held");
                    released.await();
                    return null;
                });
            } catch (Exception e) {
                held.completeExceptionally(e);
                throw e;
            }
            return null;
        });

        RELEASES.put(path + " " + name, () -> {
            released.countDown();
            return holder.get();
        });
        startThread(holder);
        return held.get();
    }

    /** Runs `work` while `name` has a lock, a place in a barrier or group, a znode, or a queue's first item. */
    private static void during(String kind, String path, String name, Callable<Void> work) throws Exception {
        switch (kind) {
            case "lease":
                try (Lease lease = new InterProcessSemaphoreV2(client, path, 1).acquire()) {
                    work.call();
                }
                return;
            case "multi":
                under(kind, path + "+" + path + "-other", work);
                return;
            case "barrier":
                DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, path, 2);
                barrier.enter();
                work.call();
                barrier.leave();
                return;
            case "member":
                keepDuring(new String[] {"join", path, name}, work);
                return;
            case "node":
                keepDuring(new String[] {"keep", path, name}, work);
                return;
            case "ttl":
                keepDuring(new String[] {"keep-for", path, "1000"}, work);
                return;
            case "service":
                carryOut(new String[] {"register", path, "orders", name, "80"});
                work.call();
                discovery(path).unregisterService(ServiceInstance.<String>builder().name("orders").id(name).build());
                return;
            case "queue":
            case "priority":
            case "delay":
            case "id":
                claimDuring(kind, path, work);
                return;
            default:
                under(kind, path, work);
        }
    }

    private static void keepDuring(String[] command, Callable<Void> work) throws Exception {
        carryOut(command);
        work.call();
        ((AutoCloseable) KEPT.remove(command[1])).close();
    }

    private static void claimDuring(String kind, String path, Callable<Void> work) throws Exception {
        CountDownLatch consumed = new CountDownLatch(1);
        try (AutoCloseable queue = consume(kind, path, item -> {
            work.call();
            consumed.countDown();
        })) {
            consumed.await();
        }
    }

    /** Follows a service from the first time on, and waits until it has so many instances. */
    private static String awaitInstances(String path, String name, int count) throws Exception {
        @SuppressWarnings("unchecked")
        ServiceCache<String> known = (ServiceCache<String>) KEPT.get(path + "/" + name);
        if (known == null) {
            known = discovery(path).serviceCacheBuilder().name(name).build();
            known.addListener(new ServiceCacheListener() {
                @Override
                public void cacheChanged() {
                    synchronized (KEPT) {
                        KEPT.notifyAll();
                    }
                }

                @Override
                public void stateChanged(CuratorFramework framework, ConnectionState state) {}
            });
            known.start();
            KEPT.put(path + "/" + name, known);
        }
        synchronized (KEPT) {
            while (known.getInstances().size() != count) {
                KEPT.wait();
            }
        }
        return "there are";
    }

    private static synchronized ServiceDiscovery<String> discovery(String path) throws Exception {
        @SuppressWarnings("unchecked")
        ServiceDiscovery<String> known = (ServiceDiscovery<String>) KEPT.get(path);
        if (known == null) {
            known = ServiceDiscoveryBuilder.builder(String.class).client(client).basePath(path).build();
            known.start();
            KEPT.put(path, known);
        }
        return known;
    }

    private static String text(byte[] data) {
        return new String(data, StandardCharsets.UTF_8);
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /** Reads a number and writes the next, which loses some unless one does it at a time. */
    private static Void count(String counter) throws Exception {
        int number = Integer.parseInt(text(client.getData().forPath(counter)));
        client.setData().forPath(counter, bytes(Integer.toString(number + 1)));
        return null;
    }

    private static String countUnder(String kind, String path, String counter, int times) throws Exception {
        for (int i = 0; i < times; i++) {
            under(kind, path, () -> count(counter));
        }
        return "counted";
    }

    private static void under(String kind, String path, Callable<Void> work) throws Exception {
        switch (kind) {
            case "latch":
                LeaderLatch latch = new LeaderLatch(client, path, "java");
                latch.start();
                latch.await();
                work.call();
                latch.close();
                return;
            case "selector":
                BlockingQueue<String> ended = new LinkedBlockingQueue<>();
                LeaderSelector selector = new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
                    @Override
                    public void takeLeadership(CuratorFramework framework) throws Exception {
                        work.call();
                        ended.add("ended");
                    }
                });
                selector.start();
                if (ended.poll(30, TimeUnit.SECONDS) == null) {
                    throw new IllegalStateException("never led");
                }
                selector.close();
                return;
            default:
                InterProcessLock lock = lock(kind, path);
                lock.acquire();
                try {
                    work.call();
                } finally {
                    lock.release();
                }
        }
    }

    private static InterProcessLock lock(String kind, String path) {
        switch (kind) {
            case "mutex":
                return new InterProcessMutex(client, path);
            case "write":
                return new InterProcessReadWriteLock(client, path).writeLock();
            case "read":
                return new InterProcessReadWriteLock(client, path).readLock();
            case "semaphore":
                return new InterProcessSemaphoreMutex(client, path);
            case "multi":
                return new InterProcessMultiLock(client, Arrays.asList(path.split("\\+")));
            default:
                throw new IllegalArgumentException(kind);
        }
    }

    /** Who reads never sees what a writer has half done. */
    private static String compareUnder(String path, String one, String other, int times) throws Exception {
        for (int i = 0; i < times; i++) {
            under("read", path, () -> {
                String left = text(client.getData().forPath(one));
                String right = text(client.getData().forPath(other));
                if (!left.equals(right)) {
                    throw new IllegalStateException(left + " is not " + right);
                }
                return null;
            });
        }
        return "equal";
    }

    /** Writes both, one after the other, while nobody else reads or writes. */
    private static String writeUnder(String path, String one, String other, int times) throws Exception {
        for (int i = 1; i <= times; i++) {
            byte[] number = bytes(Integer.toString(i));
            under("write", path, () -> {
                client.setData().forPath(one, number);
                client.setData().forPath(other, number);
                return null;
            });
        }
        return "written";
    }

    /** Has a lock until somebody asks for it, and says when that may be: Curator does not hear who asks while it takes it. */
    private static String giveBack(String path) throws Exception {
        InterProcessMutex mutex = new InterProcessMutex(client, path);
        BlockingQueue<String> asked = new LinkedBlockingQueue<>();
        mutex.makeRevocable(lock -> asked.add("asked"));
        mutex.acquire();
        client.create().forPath(path + "-taken");
        String word = asked.poll(20, TimeUnit.SECONDS);
        mutex.release();
        return word == null ? "nobody has asked" : "given back";
    }

    private static int append(String path, int times) throws Exception {
        SharedValue value = new SharedValue(client, path, new byte[0]);
        value.start();
        for (int i = 0; i < times; i++) {
            while (!value.trySetValue(value.getVersionedValue(), bytes(text(value.getValue()) + "j"))) {
                Thread.sleep(1);
            }
        }
        value.close();
        return value.getValue().length;
    }

    private static Object add(String kind, String path, int times) throws Exception {
        Object last = null;
        for (int i = 0; i < times; i++) {
            switch (kind) {
                case "long":
                    last = new DistributedAtomicLong(client, path, new RetryForever(10)).increment().postValue();
                    break;
                case "int":
                    last = new DistributedAtomicInteger(client, path, new RetryForever(10)).increment().postValue();
                    break;
                case "shared":
                    SharedCount count = new SharedCount(client, path, 0);
                    count.start();
                    while (!count.trySetCount(count.getVersionedValue(), count.getCount() + 1)) {
                        Thread.sleep(1);
                    }
                    last = count.getCount();
                    count.close();
                    break;
                default:
                    throw new IllegalArgumentException(kind);
            }
        }
        return last;
    }

    private static final QueueSerializer<String> TEXT = new QueueSerializer<String>() {
        @Override
        public byte[] serialize(String item) {
            return bytes(item);
        }

        @Override
        public String deserialize(byte[] data) {
            return text(data);
        }
    };

    private static QueueBuilder<String> queue(String path, QueueConsumer<String> consumer) {
        QueueBuilder<String> builder = QueueBuilder.builder(client, consumer, TEXT, path);
        return consumer == null ? builder : builder.lockPath(path + "-claims");
    }

    /** Items are words; those of a priority queue `5:word`, of a delay queue and of one with ids likewise. */
    private static String put(String kind, String path, String[] items) throws Exception {
        for (String item : items) {
            String[] parts = item.split(":");
            switch (kind) {
                case "queue":
                    try (DistributedQueue<String> queue = queue(path, null).buildQueue()) {
                        queue.start();
                        queue.put(item);
                    }
                    break;
                case "priority":
                    try (DistributedPriorityQueue<String> queue = queue(path, null).buildPriorityQueue(0)) {
                        queue.start();
                        queue.put(parts[1], Integer.parseInt(parts[0]));
                    }
                    break;
                case "delay":
                    try (DistributedDelayQueue<String> queue = queue(path, null).buildDelayQueue()) {
                        queue.start();
                        queue.put(parts[1], System.currentTimeMillis() + Long.parseLong(parts[0]));
                    }
                    break;
                case "id":
                    try (DistributedIdQueue<String> queue = queue(path, null).buildIdQueue()) {
                        queue.start();
                        queue.put(parts[1], parts[0]);
                    }
                    break;
                case "simple":
                    new SimpleDistributedQueue(client, path).offer(bytes(item));
                    break;
                default:
                    throw new IllegalArgumentException(kind);
            }
        }
        return "put";
    }

    private static Object take(String kind, String path, int count) throws Exception {
        List<String> taken = new ArrayList<>();
        if (kind.equals("simple")) {
            while (taken.size() < count) {
                taken.add(text(new SimpleDistributedQueue(client, path).take()));
            }
            return taken;
        }
        BlockingQueue<String> items = new LinkedBlockingQueue<>();
        AutoCloseable queue = consume(kind, path, items::add);
        while (taken.size() < count) {
            String item = items.poll(30, TimeUnit.SECONDS);
            if (item == null) {
                throw new IllegalStateException("only " + taken);
            }
            taken.add(item);
        }
        queue.close();
        return taken;
    }

    private interface ItemHandler {
        void handle(String item) throws Exception;
    }

    /** Starts a consumer, which claims each item while `handler` works on it. */
    private static AutoCloseable consume(String kind, String path, ItemHandler handler) throws Exception {
        QueueConsumer<String> consumer = new QueueConsumer<String>() {
            @Override
            public void consumeMessage(String item) throws Exception {
                handler.handle(item);
            }

            @Override
            public void stateChanged(CuratorFramework framework, ConnectionState state) {}
        };
        AutoCloseable queue;
        switch (kind) {
            case "queue": {
                DistributedQueue<String> it = queue(path, consumer).buildQueue();
                it.start();
                queue = it;
                break;
            }
            case "priority": {
                DistributedPriorityQueue<String> it = queue(path, consumer).buildPriorityQueue(0);
                it.start();
                queue = it;
                break;
            }
            case "delay": {
                DistributedDelayQueue<String> it = queue(path, consumer).buildDelayQueue();
                it.start();
                queue = it;
                break;
            }
            case "id": {
                DistributedIdQueue<String> it = queue(path, consumer).buildIdQueue();
                it.start();
                queue = it;
                break;
            }
            default:
                throw new IllegalArgumentException(kind);
        }
        return queue;
    }
}
