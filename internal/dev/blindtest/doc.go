// Package blindtest measures the accuracy of the diagnosis. It generates random faults and other causes of slowness,
// and compares the diagnosis with them and with their client impact. The diagnosis is written to disk before this
// package reads the run's plan and events. A culprit is the type of cause that a diagnosis names, such as disk or
// network.
//
// A run has a baseline of 1 to 20 s, a fault of 2 s to 2 min, and a recovery of up to 10 s. Its load is a closed loop, or
// 10 to 3000 requests a second.
//
// Scoring rules:
//
//   - A case is an interval with one active fault, or two that overlap. A fault that its probe did not verify is not a
//     case, and the time in which it was active is excluded.
//   - A clean case is a 4 s interval that ends before the next fault or the next such interval, and starts at least 2 s
//     after the last heal. A shorter fault-free period is one interval.
//   - Client impact is measured on the operations due in the interval: p50 and p99 of reads and of writes, and the
//     throughput. Each is compared with its median over the three clean intervals before and the three after, and the
//     smaller degradation counts. A fault has impact if a p50 is 2 times worse, a p99 4 times, or the throughput 1.5.
//   - Each fault of a pair is active alone for a while, which shows whether it has impact. A pair counts if both faults
//     have impact. It is found if both are among the suspects, with their nodes.
//   - For a fault with impact, the first suspect must be the culprit on the affected node. For several links that is
//     their common node; for one link, either end. For a cache, only the culprit counts.
//   - Where a store reacts to a fault by exiting or by refusing writes, these culprits are correct, too. For a resource
//     of the host, every node is correct. [faultTemplates] lists both.
//   - A run with another cause is one case, if its client impact is large. For a cause that begins after a baseline,
//     the slowdown's first suspect counts; for a store that is slow from the start, the bottleneck counts.
//   - For a fault without impact, "none" and "hidden" are correct. In a clean case any slowdown is a false positive.
//     Intervals in which other programs used unusually much CPU have no ground truth and are excluded. A clean interval
//     in which the host or the store's own work slowed clients is counted separately: it has client impact, or a second
//     whose mean latency is five times that of the median clean second.
package blindtest
