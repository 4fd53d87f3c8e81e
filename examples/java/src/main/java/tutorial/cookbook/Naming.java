package tutorial.cookbook;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.List;
import java.util.Map;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.CachedAtomicLong;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.retry.RetryNTimes;
import tutorial.Connect;
import tutorial.Terminal;

/** Binds a name to an address, resolves it, or draws a unique number. */
public final class Naming {
    private static final ObjectMapper JSON = new ObjectMapper();

    static void bind(CuratorFramework curator, String address) throws Exception {
        byte[] target = JSON.writeValueAsBytes(Map.of("addresses", List.of(address)));
        curator.create().orSetData().creatingParentsIfNeeded().forPath("/names/shop/db", target);

        System.out.println("bound");
        Terminal.waitForEnter();
    }

    static void resolve(CuratorFramework curator) throws Exception {
        var target = JSON.readTree(curator.getData().forPath("/names/shop/db"));
        target.path("addresses").forEach(address -> System.out.println(address.asText()));
    }

    static void number(CuratorFramework curator) throws Exception {
        var retries = new RetryNTimes(9, 50);
        var counter = new DistributedAtomicLong(curator, "/names-numbers/invoices", retries);
        var number = new CachedAtomicLong(counter, 1).next();
        if (!number.succeeded()) {
            throw new IllegalStateException("too many clients draw numbers");
        }
        System.out.println("invoice " + number.postValue());
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "bind" -> bind(curator, args[1]);
                case "resolve" -> resolve(curator);
                case "number" -> number(curator);
                default -> throw new IllegalArgumentException(
                        "usage: bind ADDRESS | resolve | number");
            }
        }
    }
}
