// Prints test vectors from Apache Kafka's classes: the bytes of
// ConsumerProtocol, as C++ string literals. The output is checked in as ../group_vectors.inc; to regenerate it, with Kafka's jars in LIBS:
//   javac -cp "LIBS/*" -d out GroupVectors.java && java -cp "LIBS/*:out" GroupVectors > ../group_vectors.inc

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Assignment;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;

public class GroupVectors {
    static String hex(ByteBuffer bytes) {
        StringBuilder text = new StringBuilder();
        while (bytes.hasRemaining()) text.append(String.format("%02x", bytes.get()));
        return text.toString();
    }

    static void print(String line) {
        System.out.println("\"" + line + "\",");
    }

    public static void main(String[] args) {
        System.out.println("// Made by java/GroupVectors.java. Do not edit.");
        print("subscription plain " + hex(ConsumerProtocol.serializeSubscription(new Subscription(List.of("b", "a", "topic-3")))));
        print("subscription generation " + hex(ConsumerProtocol.serializeSubscription(new Subscription(List.of("orders"), null, List.of(), 7, Optional.of("rack-1")))));
        print("subscription owned " + hex(ConsumerProtocol.serializeSubscription(new Subscription(List.of("a", "b"), ByteBuffer.wrap(new byte[] {1, 2, 3}),
            List.of(new TopicPartition("b", 1), new TopicPartition("a", 4), new TopicPartition("a", 0)), 3, Optional.empty()))));
        print("assignment some " + hex(ConsumerProtocol.serializeAssignment(new Assignment(List.of(new TopicPartition("b", 1), new TopicPartition("a", 4), new TopicPartition("a", 0))))));
        print("assignment none " + hex(ConsumerProtocol.serializeAssignment(new Assignment(List.of()))));
    }
}
