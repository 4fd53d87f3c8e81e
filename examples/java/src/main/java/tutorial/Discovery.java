package tutorial;

import java.net.URI;
import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.context.ConfigurableApplicationContext;

/** Step 5: a Spring Boot application that registers as "shop" and discovers services. */
@SpringBootApplication
public class Discovery {
    static ConfigurableApplicationContext start(String servers) {
        return SpringApplication.run(Discovery.class,
                "--spring.application.name=shop",
                "--spring.cloud.zookeeper.connect-string=" + servers);
    }

    static List<URI> find(ConfigurableApplicationContext context, String service) {
        var discovery = context.getBean(DiscoveryClient.class);
        return discovery.getInstances(service).stream().map(ServiceInstance::getUri).toList();
    }

    public static void main(String[] args) {
        try (var context = start(Terminal.SERVERS)) {
            System.out.println("shop is at " + find(context, "shop"));
            Terminal.waitForEnter();
        }
    }
}
