import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.ZooKeeper;

/** Exceeds the server's client limits for ten session timeouts. Arguments: server, timeout in ms. */
public class Limited {
    static final ConcurrentLinkedQueue<String> events = new ConcurrentLinkedQueue<>();
    static final AtomicInteger replies = new AtomicInteger();

    static ZooKeeper connect(String server, int timeoutMs) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper client = new ZooKeeper(server, timeoutMs, event -> {
            if (connected.getCount() == 0) {
                events.add(event.toString());
            }
            connected.countDown();
        });
        connected.await();
        return client;
    }

    static void set(ZooKeeper client, int bytes) {
        client.setData("/slow", new byte[bytes], -1, (code, path, context, stat) -> {
            if (code != 0) {
                events.add("error " + code);
            }
            replies.incrementAndGet();
        }, null);
    }

    public static void main(String[] args) throws Exception {
        int timeoutMs = Integer.parseInt(args[1]);
        ZooKeeper deep = connect(args[0], timeoutMs);
        ZooKeeper busy = connect(args[0], timeoutMs);
        System.out.println("ready");
        for (int i = 0; i < 1000; i++) {
            set(deep, 100);
        }
        // This request outlasts the run, and the later ones keep the client from sending pings.
        set(busy, 900_000);
        for (int i = 0; i < 100; i++) {
            set(busy, 1);
            Thread.sleep(timeoutMs / 10);
        }
        System.out.println("delayed " + replies.get());
        while (replies.get() < 1101) {
            Thread.sleep(10);
        }
        System.out.println("events " + events);
        deep.close();
        busy.close();
    }
}
