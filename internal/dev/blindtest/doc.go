// Package blindtest says how often a diagnosis is right. It draws faults, has them played one
// after the other on standing clusters, and compares what the diagnosis names with what was
// done and with what clients noticed. A diagnosis is written down before anything in here
// reads the run's plan and events.
//
// Its rules:
//
//   - A case is a time with one fault in force, or with two that overlap. A fault that its own
//     probe did not measure as asked for is no case, and neither is time in which it was in force.
//   - A clean case is a stretch of 4 s that ends before the next fault, or before another such
//     stretch, and begins at least 2 s after the last fault was healed.
//   - What clients felt is told by the operations that were due in that time: p50 and p99 of reads
//     and of writes, and the share that was answered in time. Each is compared with its median in the three
//     clean stretches before it. A fault is felt if one of them is worse by 30 % or more, and by more than
//     three standard deviations of the same comparison among the run's clean stretches.
//   - Of two faults at once each is in force alone for a while, which tells whether it is felt. A
//     pair counts if both are. It is found if both are among the suspects, with their nodes.
//   - Where a fault is felt, the first suspect has to be the culprit on the node that was hurt.
//     Of several links that were hurt it is the node at which all of them end; of one link, either end.
//     Of a cache, the culprit alone counts.
//   - Where a fault is not felt, "none" and "hidden" are right. In a clean case any suspect is
//     false blame. Times in which other programs on the host took more of its CPUs than usual are
//     left out: nobody knows what is right there. A clean stretch in which clients were slowed down nevertheless, by the host or
//     by the store's own work, is counted apart.
package blindtest
