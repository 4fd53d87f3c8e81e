package tutorial.cookbook;

import java.util.Map;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.UriSpec;
import org.apache.zookeeper.KeeperException.NoNodeException;
import org.springframework.cloud.zookeeper.discovery.ZookeeperInstance;
import tutorial.Connect;
import tutorial.Terminal;

/** Registers an instance of a service, or picks one that accepts requests. */
public final class ServiceDiscovery {
    /** Spring Cloud's payload carries the status, in the form that the shell and Rust use. */
    static ServiceInstance<ZookeeperInstance> describe(String host, String status)
            throws Exception {
        var payload = new ZookeeperInstance(host, "orders", Map.of("instance_status", status));
        return ServiceInstance.<ZookeeperInstance>builder()
                .name("orders").id(host).address(host).port(8080).payload(payload)
                .uriSpec(new UriSpec("{scheme}://{address}:{port}"))
                .build();
    }

    static boolean isUp(ServiceInstance<ZookeeperInstance> instance) {
        return instance.getPayload().getMetadata().getOrDefault("instance_status", "UP")
                .equals("UP");
    }

    static ServiceDiscoveryBuilder<ZookeeperInstance> registry(CuratorFramework curator) {
        return ServiceDiscoveryBuilder.builder(ZookeeperInstance.class)
                .client(curator).basePath("/services");
    }

    static void register(CuratorFramework curator, String host) throws Exception {
        try (var discovery = registry(curator).build()) {
            discovery.start();
            discovery.registerService(describe(host, "UP"));
            System.out.println("up");
            Terminal.waitForEnter();

            try {
                discovery.updateService(describe(host, "OUT_OF_SERVICE"));
            } catch (NoNodeException expired) {
                // Curator is about to register the instance again, with the new status.
            }
            System.out.println("out of service");
            Terminal.waitForEnter();
        }
    }

    static void pick(CuratorFramework curator) throws Exception {
        try (var discovery = registry(curator).build()) {
            discovery.start();

            var orders = discovery.serviceProviderBuilder()
                    .serviceName("orders").additionalFilter(ServiceDiscovery::isUp).build();
            orders.start();
            var instance = orders.getInstance();

            System.out.println(
                    instance == null ? "no instance is up" : "calling " + instance.buildUriSpec());
            orders.close();
        }
    }

    public static void main(String[] args) throws Exception {
        try (var curator = Connect.openCurator(Terminal.SERVERS)) {
            switch (args.length == 0 ? "" : args[0]) {
                case "register" -> register(curator, args[1]);
                case "pick" -> pick(curator);
                default -> throw new IllegalArgumentException("usage: register HOST | pick");
            }
        }
    }
}
