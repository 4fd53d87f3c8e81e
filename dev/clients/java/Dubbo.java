import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.RpcContext;

/**
 * A Dubbo application for ForeignClient. Its commands are "provide VERSION PORT", "call VERSION",
 * which returns the provider's port, and "withdraw VERSION".
 */
public final class Dubbo {
    /** The service. */
    public interface Orders {
        String port();
    }

    /** Answers with the port at which the call has arrived. */
    public static final class LocalOrders implements Orders {
        @Override
        public String port() {
            return String.valueOf(RpcContext.getServiceContext().getLocalPort());
        }
    }

    private static final Map<String, ServiceConfig<Orders>> SERVICES = new HashMap<>();
    private static final Map<String, Orders> REFERENCES = new HashMap<>();

    private Dubbo() {}

    public static void main(String[] args) throws IOException {
        // Dubbo caches the registry in the home directory.
        System.setProperty("user.home", System.getProperty("user.dir"));
        System.setProperty("dubbo.service.shutdown.wait", "1");
        ApplicationConfig application = new ApplicationConfig("shop");
        application.setQosEnable(false);
        String registry = "zookeeper://" + args[0].replaceFirst(",", "?backup=");
        DubboBootstrap.getInstance().application(application).registry(new RegistryConfig(registry)).start();
        System.out.println("ready");
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            try {
                System.out.println(line + " -> " + run(line.split(" ")));
            } catch (RuntimeException error) {
                System.out.println(line + " -> failed: " + error);
            }
        }
        System.exit(0);
    }

    private static String run(String[] words) {
        switch (words[0]) {
            case "provide":
                SERVICES.put(words[1], provide(words[1], words[2]));
                return "ok";
            case "withdraw":
                SERVICES.remove(words[1]).unexport();
                return "ok";
            case "call":
                return REFERENCES.computeIfAbsent(words[1], Dubbo::refer).port();
            default:
                throw new IllegalArgumentException(words[0]);
        }
    }

    private static ServiceConfig<Orders> provide(String version, String port) {
        ServiceConfig<Orders> service = new ServiceConfig<>();
        service.setInterface(Orders.class);
        service.setRef(new LocalOrders());
        service.setVersion(version);
        service.setProtocol(new ProtocolConfig("dubbo", Integer.parseInt(port)));
        service.export();
        return service;
    }

    private static Orders refer(String version) {
        ReferenceConfig<Orders> reference = new ReferenceConfig<>();
        reference.setInterface(Orders.class);
        reference.setVersion(version);
        reference.setCheck(false);
        reference.setTimeout(30_000);
        return reference.get();
    }
}
