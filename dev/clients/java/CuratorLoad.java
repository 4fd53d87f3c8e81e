import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/**
 * Curator clients that write without retries, and count what an application would notice of a fault. The argument is
 * the connect string. The program prints "ready" once all clients write. After a line of input it waits for more writes
 * of each client, checks the znodes, and prints "report" and a JSON object.
 *
 * <p>Write N of client C creates the sequential znode /curator-load/C/N-, so a write that is executed twice leaves two.
 */
public final class CuratorLoad {
    private static final int CLIENTS = 8;
    private static final int SESSION_TIMEOUT_MS = 10_000;
    /** Writes of each client before "ready", and after the line of input. */
    private static final int MARGIN = 200;

    private static final AtomicInteger connectionLosses = new AtomicInteger();
    private static final AtomicInteger otherErrors = new AtomicInteger();
    private static final AtomicInteger suspensions = new AtomicInteger();
    private static final AtomicLong longestPauseNs = new AtomicLong();
    private static volatile boolean isMeasuring;
    private static volatile boolean isStopped;

    private CuratorLoad() {}

    public static void main(String[] args) {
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
        List<Writer> writers = new ArrayList<>();
        for (int number = 0; number < CLIENTS; number++) {
            writers.add(new Writer(servers, "/curator-load/" + number));
        }
        writers.forEach(Writer::start);
        awaitMoreWrites(writers);
        isMeasuring = true;
        System.out.println("ready");
        if (new BufferedReader(new InputStreamReader(System.in)).readLine() == null) {
            return;
        }
        awaitMoreWrites(writers);
        isStopped = true;
        int acknowledged = 0;
        int lost = 0;
        int doubled = 0;
        for (Writer writer : writers) {
            writer.join();
            List<String> names = writer.client.getChildren().forPath(writer.parent);
            BitSet found = new BitSet();
            names.forEach(name -> found.set(Integer.parseInt(name.substring(0, name.indexOf('-')))));
            acknowledged += writer.acknowledged.cardinality();
            lost += (int) writer.acknowledged.stream().filter(number -> !found.get(number)).count();
            doubled += names.size() - found.cardinality();
        }
        System.out.println("report {\"acknowledged\":" + acknowledged
                + ",\"connection_losses\":" + connectionLosses
                + ",\"other_errors\":" + otherErrors
                + ",\"suspensions\":" + suspensions
                + ",\"lost\":" + lost
                + ",\"doubled\":" + doubled
                + ",\"longest_pause_us\":" + longestPauseNs.get() / 1000 + "}");
    }

    /** The caller of the program sets the deadline. */
    private static void awaitMoreWrites(List<Writer> writers) throws InterruptedException {
        int[] targets = writers.stream().mapToInt(writer -> writer.count.get() + MARGIN).toArray();
        for (int index = 0; index < targets.length; index++) {
            while (writers.get(index).count.get() < targets[index]) {
                Thread.sleep(5);
            }
        }
    }

    private static final class Writer extends Thread {
        final CuratorFramework client;
        final String parent;
        final BitSet acknowledged = new BitSet();
        final AtomicInteger count = new AtomicInteger();

        Writer(String servers, String parent) throws Exception {
            this.parent = parent;
            client = CuratorFrameworkFactory.builder()
                    .connectString(servers)
                    .ensembleTracker(false)
                    .sessionTimeoutMs(SESSION_TIMEOUT_MS)
                    .connectionTimeoutMs(SESSION_TIMEOUT_MS)
                    .retryPolicy(new RetryNTimes(0, 0))
                    .build();
            client.getConnectionStateListenable().addListener((ignored, state) -> {
                if (state == ConnectionState.SUSPENDED) {
                    suspensions.incrementAndGet();
                }
            });
            client.start();
            client.blockUntilConnected();
            client.create().creatingParentsIfNeeded().forPath(parent);
        }

        @Override
        public void run() {
            long lastNs = System.nanoTime();
            for (int number = 0; !isStopped; number++) {
                if (write(number)) {
                    long nowNs = System.nanoTime();
                    if (isMeasuring) {
                        longestPauseNs.accumulateAndGet(nowNs - lastNs, Math::max);
                    }
                    lastNs = nowNs;
                    acknowledged.set(number);
                    count.incrementAndGet();
                }
            }
        }

        private boolean write(int number) {
            try {
                client.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath(parent + "/" + number + "-");
                return true;
            } catch (KeeperException.ConnectionLossException error) {
                connectionLosses.incrementAndGet();
            } catch (KeeperException error) {
                otherErrors.incrementAndGet();
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
            return false;
        }
    }
}
