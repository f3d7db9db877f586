package org.apache.kafka.server;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.internals.ImplicitLinkedHashCollection;
import org.apache.kafka.server.FetchSession.CachedPartition;

/**
 * Prints which sessions Kafka's full fetch session cache keeps, in virtual time. Uses Kafka's package to call methods
 * that are package-private. Columns are separated by tabs:
 *
 * <pre>
 * cache SLOTS                     a new sequence
 * open  TIME SIZE ALIVE           a session of SIZE partitions is wanted; ALIVE: numbers of the sessions that then exist
 * fetch TIME SESSION SIZE ALIVE   an incremental fetch, after which the session has SIZE partitions
 * close TIME SESSION ALIVE
 * end   SEQUENCES
 * </pre>
 *
 * Times are milliseconds. In each sequence, every "open" gets a session number from 0, even if it is refused.
 */
public final class EvictionRows {
    private static final int EVICTION_MS = 120_000;
    private static final int MOST_PARTITIONS = 15;
    private static final int[] PAUSES = {1, 1, 1, 2, 1_000, 40_000, 60_000, 119_999, 120_000, 120_001};

    private final PrintStream out;
    private final Random random;
    private final FetchSessionCacheShard cache;
    private final List<Integer> ids = new ArrayList<>();
    private long now = 0;

    private EvictionRows(PrintStream out, Random random, int slots) {
        this.out = out;
        this.random = random;
        cache = new FetchSessionCacheShard(slots, EVICTION_MS, Integer.MAX_VALUE, 0);
    }

    public static void write(PrintStream out, int sequences, long seed) {
        Random random = new Random(seed);
        for (int i = 0; i < sequences; i++) {
            int slots = random.nextInt(20) == 0 ? 0 : 1 + random.nextInt(4);
            out.println("cache\t" + slots);
            EvictionRows rows = new EvictionRows(out, random, slots);
            for (int step = 0; step < 40 && !rows.hasFreeChoice(); step++) {
                rows.step();
            }
        }
        out.println("end\t" + sequences);
    }

    private void step() {
        now += PAUSES[random.nextInt(PAUSES.length)];
        List<Integer> alive = alive();
        int choice = alive.isEmpty() ? 0 : random.nextInt(10);
        if (choice < 5) {
            int size = size(alive);
            ids.add(cache.maybeCreateSession(now, false, size, false, () -> partitions(size)));
            row("open", "" + size);
            return;
        }
        int number = alive.get(random.nextInt(alive.size()));
        FetchSession session = cache.get(ids.get(number)).orElseThrow();
        if (choice == 9) {
            cache.remove(session);
            row("close", "" + number);
        } else {
            int size = size(alive);
            session.partitionMap().clear();
            IntStream.range(0, size).forEach(partition -> session.partitionMap().add(partition(partition)));
            cache.touch(session, now);
            row("fetch", number + "\t" + size);
        }
    }

    /** Often reuses another session's size, because eviction depends on it. */
    private int size(List<Integer> alive) {
        return alive.isEmpty() || random.nextInt(4) != 0 ? 1 + random.nextInt(MOST_PARTITIONS) : size(alive.get(random.nextInt(alive.size())));
    }

    private int size(int number) {
        return cache.get(ids.get(number)).orElseThrow().size();
    }

    /** Returns true if two sessions have the same size. Kafka then evicts by id, which is random. */
    private boolean hasFreeChoice() {
        List<Integer> alive = alive();
        return alive.stream().map(this::size).distinct().count() < alive.size();
    }

    private static ImplicitLinkedHashCollection<CachedPartition> partitions(int size) {
        ImplicitLinkedHashCollection<CachedPartition> partitions = new ImplicitLinkedHashCollection<>();
        for (int partition = 0; partition < size; partition++) {
            partitions.add(partition(partition));
        }
        return partitions;
    }

    /** Returns a new object each time, because an element can be in only one collection. */
    private static CachedPartition partition(int number) {
        return new CachedPartition("orders", Uuid.ZERO_UUID, number);
    }

    private List<Integer> alive() {
        return IntStream.range(0, ids.size()).filter(i -> cache.get(ids.get(i)).isPresent()).boxed().toList();
    }

    private void row(String what, String columns) {
        String alive = alive().stream().map(String::valueOf).collect(Collectors.joining(" "));
        out.println(String.join("\t", what, "" + now, columns, alive));
    }
}
