import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/**
 * Kafka clients that work without a pause. The argument is the list of brokers. One thread produces numbered messages
 * to the topic "steady", a consumer group reads them, and a third thread creates one topic after another and passes a
 * message through each. Any failed request ends the program.
 *
 * <p>The input line "progress" waits for more work of all three, and prints "progressed". The line "finish" stops them,
 * reads all topics from the start, and prints "verified" if each acknowledged message is there exactly once. No topic is
 * created between "hold" and "release". "setting N" waits until Kafka reports N as min.insync.replicas of "steady".
 * "delete" creates a topic and deletes it.
 */
public final class KafkaLoad {
    private static final String STEADY = "steady";
    private static final String SETTING = "min.insync.replicas";
    private static final int PARTITIONS = 3;
    private static final int MESSAGES_PER_PROGRESS = 200;
    private static final int TOPICS_PER_PROGRESS = 3;
    private static final Duration POLL = Duration.ofMillis(100);

    private static final AtomicInteger produced = new AtomicInteger();
    /** The consumer group has received every message with a lower number. */
    private static final AtomicInteger consumed = new AtomicInteger();
    private static final AtomicInteger topics = new AtomicInteger();
    private static final Map<String, Object> config = new HashMap<>();
    private static final Semaphore creation = new Semaphore(1, true);
    private static volatile boolean isStopped;

    private interface Task {
        void run() throws Exception;
    }

    private KafkaLoad() {}

    public static void main(String[] args) {
        config.put("bootstrap.servers", args[0]);
        config.put("acks", "all");
        config.put("enable.idempotence", true);
        config.put("auto.offset.reset", "earliest");
        exitOnFailure(KafkaLoad::run);
        System.exit(0);
    }

    private static void exitOnFailure(Task task) {
        try {
            task.run();
        } catch (Throwable error) {
            error.printStackTrace();
            System.exit(1);
        }
    }

    private static Thread start(Task task) {
        Thread thread = new Thread(() -> exitOnFailure(task));
        thread.start();
        return thread;
    }

    private static void run() throws Exception {
        Admin admin = Admin.create(config);
        createTopic(admin, new NewTopic(STEADY, PARTITIONS, (short) 3).configs(Map.of(SETTING, "2")));
        List<Thread> writers = List.of(start(KafkaLoad::produce), start(() -> createTopics(admin)));
        start(KafkaLoad::consume);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null && !line.equals("finish"); line = input.readLine()) {
            System.out.println(answer(admin, line.split(" ")));
        }
        isStopped = true;
        for (Thread writer : writers) {
            writer.join();
        }
        waitFor(consumed, produced.get());
        verify();
        System.out.println("verified " + topics + " topics and " + produced + " messages: none lost or doubled");
    }

    private static String answer(Admin admin, String[] words) throws Exception {
        switch (words[0]) {
            case "hold":
                creation.acquire();
                return "held";
            case "release":
                creation.release();
                return "released";
            case "delete":
                createTopic(admin, new NewTopic("short-lived", 1, (short) 3));
                admin.deleteTopics(List.of("short-lived")).all().get();
                return "created and deleted a topic";
            case "setting":
                ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, STEADY);
                while (!admin.describeConfigs(List.of(topic)).all().get().get(topic).get(SETTING).value()
                        .equals(words[1])) {
                    Thread.sleep(10);
                }
                return "reported by Kafka: " + SETTING + "=" + words[1];
            default:
                int messages = produced.get() + MESSAGES_PER_PROGRESS;
                waitFor(topics, topics.get() + TOPICS_PER_PROGRESS);
                waitFor(consumed, messages);
                return "progressed to " + topics + " topics and " + consumed + " messages";
        }
    }

    /** The caller of the program enforces the deadline. */
    private static void waitFor(AtomicInteger counter, int value) throws InterruptedException {
        while (counter.get() < value) {
            Thread.sleep(10);
        }
    }

    private static KafkaProducer<Integer, Integer> producer() {
        return new KafkaProducer<>(config, new IntegerSerializer(), new IntegerSerializer());
    }

    private static KafkaConsumer<Integer, Integer> consumer(Map<String, Object> settings) {
        return new KafkaConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer());
    }

    private static void produce() throws Exception {
        KafkaProducer<Integer, Integer> producer = producer();
        for (int number = 0; !isStopped; number = produced.incrementAndGet()) {
            producer.send(new ProducerRecord<>(STEADY, number % PARTITIONS, null, number)).get();
        }
    }

    /** A group may deliver a message again after a rebalance, so only gaps count here. */
    private static void consume() {
        Map<String, Object> settings = new HashMap<>(config);
        settings.put("group.id", "readers");
        KafkaConsumer<Integer, Integer> consumer = consumer(settings);
        consumer.subscribe(List.of(STEADY));
        BitSet seen = new BitSet();
        while (true) {
            consumer.poll(POLL).forEach(record -> seen.set(record.value()));
            consumed.set(seen.nextClearBit(0));
        }
    }

    private static void createTopics(Admin admin) throws Exception {
        KafkaProducer<Integer, Integer> producer = producer();
        KafkaConsumer<Integer, Integer> consumer = consumer(config);
        for (int number = 0; !isStopped; number = topics.incrementAndGet()) {
            TopicPartition partition = partitionOfTopic(number);
            creation.acquire();
            // Two replicas, so that topics can still be created while one of the three brokers is down.
            createTopic(admin, new NewTopic(partition.topic(), 1, (short) 2));
            creation.release();
            producer.send(new ProducerRecord<>(partition.topic(), number)).get();
            consumer.assign(List.of(partition));
            List<Integer> values = new ArrayList<>();
            while (values.isEmpty()) {
                consumer.poll(POLL).forEach(record -> values.add(record.value()));
            }
            check(values.equals(List.of(number)), partition + " holds " + values);
        }
    }

    private static TopicPartition partitionOfTopic(int number) {
        return new TopicPartition("topic-" + number, 0);
    }

    private static void createTopic(Admin admin, NewTopic topic) throws Exception {
        try {
            admin.createTopics(List.of(topic)).all().get();
        } catch (ExecutionException error) {
            // Kafka repeats a create whose reply was lost with the connection, and then finds its own topic.
            if (!(error.getCause() instanceof TopicExistsException)) {
                throw error;
            }
        }
    }

    /** Compares the whole content of each partition with the acknowledged messages. */
    private static void verify() {
        Map<TopicPartition, List<Integer>> expected = new HashMap<>();
        for (int number = 0; number < produced.get(); number++) {
            TopicPartition partition = new TopicPartition(STEADY, number % PARTITIONS);
            expected.computeIfAbsent(partition, key -> new ArrayList<>()).add(number);
        }
        for (int number = 0; number < topics.get(); number++) {
            expected.put(partitionOfTopic(number), List.of(number));
        }
        KafkaConsumer<Integer, Integer> consumer = consumer(config);
        consumer.assign(expected.keySet());
        Map<TopicPartition, Long> ends = consumer.endOffsets(expected.keySet());
        Map<TopicPartition, List<Integer>> found = new HashMap<>();
        while (ends.entrySet().stream().anyMatch(end -> consumer.position(end.getKey()) < end.getValue())) {
            for (ConsumerRecord<Integer, Integer> record : consumer.poll(POLL)) {
                TopicPartition partition = new TopicPartition(record.topic(), record.partition());
                found.computeIfAbsent(partition, key -> new ArrayList<>()).add(record.value());
            }
        }
        expected.forEach((partition, values) ->
                check(values.equals(found.get(partition)), partition + " differs from the acknowledged messages"));
    }

    private static void check(boolean condition, String problem) {
        if (!condition) {
            throw new AssertionError(problem);
        }
    }
}
