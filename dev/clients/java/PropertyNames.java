import java.io.InputStream;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Set;
import java.util.TreeSet;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.zookeeper.common.ClientX509Util;
import org.apache.zookeeper.common.QuorumX509Util;
import org.apache.zookeeper.common.X509Util;

/** Prints the name of each {@code zookeeper.*} property in the ZooKeeper jar on the class path. */
public final class PropertyNames {
    /** A text in a constant pool has the tag 1, and then two bytes for its length. */
    private static final Pattern CONSTANT =
            Pattern.compile("\\x01\\x00(.)(zookeeper\\.[\\w.-]*)", Pattern.DOTALL);

    private PropertyNames() {}

    public static void main(String[] arguments) throws Exception {
        Set<String> names = new TreeSet<>();
        addConstants(names);

        // The names of the TLS properties are joined at run time, so no constant has them.
        try (X509Util client = new ClientX509Util(); X509Util quorum = new QuorumX509Util()) {
            addTlsNames(client, names);
            addTlsNames(quorum, names);
        }
        names.forEach(System.out::println);
    }

    private static void addConstants(Set<String> names) throws Exception {
        Path path = Path.of(X509Util.class.getProtectionDomain().getCodeSource().getLocation().toURI());
        try (JarFile jar = new JarFile(path.toFile())) {
            for (JarEntry entry : Collections.list(jar.entries())) {
                try (InputStream input = jar.getInputStream(entry)) {
                    String bytes = new String(input.readAllBytes(), StandardCharsets.ISO_8859_1);
                    Matcher constant = CONSTANT.matcher(bytes);
                    while (constant.find()) {
                        // A longer text is a message that begins with a name.
                        if (constant.group(1).charAt(0) == constant.group(2).length()) {
                            names.add(constant.group(2));
                        }
                    }
                }
            }
        }
    }

    private static void addTlsNames(X509Util util, Set<String> names) throws Exception {
        for (Method method : util.getClass().getMethods()) {
            if (method.getName().endsWith("Property") && method.getParameterCount() == 0) {
                names.add((String) method.invoke(util));
            }
        }
    }
}
