import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.stream.Collectors;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.context.ConfigurableApplicationContext;

/**
 * A web application of Spring Boot with Spring Cloud Zookeeper: it registers itself as `shop`, reads its configuration,
 * and finds others. It answers as {@link Recipes} does, and ends with its input.
 */
@SpringBootConfiguration
@EnableAutoConfiguration
public class Shop {
    public static void main(String[] args) throws Exception {
        ConfigurableApplicationContext context = SpringApplication.run(Shop.class,
                "--spring.application.name=shop",
                "--spring.profiles.active=dev",
                "--spring.main.banner-mode=off",
                "--logging.level.root=WARN",
                "--server.port=0",
                "--spring.config.import=zookeeper:",
                "--spring.cloud.zookeeper.connect-string=" + args[0],
                "--spring.cloud.zookeeper.discovery.instance-host=127.0.0.1",
                "--spring.cloud.loadbalancer.cache.enabled=false");
        System.out.println("ready");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            System.out.println(line + " -> " + answer(context, line.split(" ")));
        }
        context.close();
        // Spring leaves the client of its configuration open, and over TLS that has non-daemon threads.
        System.exit(0);
    }

    private static Object answer(ConfigurableApplicationContext context, String[] words) {
        switch (words[0]) {
            case "property":
                return context.getEnvironment().getProperty(words[1]);
            case "services":
                return context.getBean(DiscoveryClient.class).getServices();
            case "instances":
                return context.getBean(DiscoveryClient.class).getInstances(words[1]).stream()
                        .map(it -> it.getUri() + " " + it.getMetadata()).collect(Collectors.toList());
            case "choose":
                ServiceInstance chosen = context.getBean(LoadBalancerClient.class).choose(words[1]);
                return chosen == null ? null : chosen.getUri();
            default:
                throw new IllegalArgumentException(words[0]);
        }
    }
}
