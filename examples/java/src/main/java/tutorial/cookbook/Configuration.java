package tutorial.cookbook;

import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import tutorial.Connect;
import tutorial.Terminal;

/** Publishes a setting, or prints it after each change. */
public final class Configuration {
    static void publish(CuratorFramework curator, String size) throws Exception {
        curator.create().orSetData().creatingParentsIfNeeded()
                .forPath("/config/orders/pool.size", size.getBytes(UTF_8));

        System.out.println("published");
        Terminal.waitForEnter();
    }

    static void subscribe(CuratorFramework curator) throws Exception {
        var setting = CuratorCache.build(curator, "/config/orders/pool.size");
        setting.listenable().addListener((type, before, after) -> {
            if (after != null) {
                System.out.println("pool.size=" + new String(after.getData(), UTF_8));
            }
        });
        setting.start();

        Terminal.waitForCtrlC();
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "publish" -> publish(curator, args[1]);
                case "subscribe" -> subscribe(curator);
                default -> throw new IllegalArgumentException("usage: publish SIZE | subscribe");
            }
        }
    }
}
