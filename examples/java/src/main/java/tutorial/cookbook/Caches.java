package tutorial.cookbook;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeoutException;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import tutorial.Connect;
import tutorial.Terminal;

/** Keeps the prices in memory, and looks up each product that is typed. */
public final class Caches {
    static void run(CuratorFramework curator) throws Exception {
        var loaded = new CountDownLatch(1);
        var prices = CuratorCache.build(curator, "/shop/prices");
        var listener = CuratorCacheListener.builder().forInitialized(loaded::countDown).build();
        prices.listenable().addListener(listener);
        prices.start();
        if (!loaded.await(30, SECONDS)) {
            throw new TimeoutException("the prices are not loaded");
        }

        System.out.println("Type a product.");
        while (Terminal.INPUT.hasNextLine()) {
            System.out.println(lookUp(prices, Terminal.INPUT.nextLine()));
        }
        prices.close();
    }

    static String lookUp(CuratorCache prices, String product) {
        return prices.get("/shop/prices/" + product)
                .map(price -> product + ": " + new String(price.getData(), UTF_8))
                .orElse(product + ": unknown");
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            run(curator);
        }
    }
}
