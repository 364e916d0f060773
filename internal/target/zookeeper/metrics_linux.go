package zookeeper

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/run"
	"brownout/internal/sys/proc"
)

// A nodeMetrics holds the state that Metrics keeps for one node between calls.
type nodeMetrics struct {
	mu sync.Mutex
	processMetrics
}

// A processMetrics holds the counters of one process. They are reset when the node restarts.
type processMetrics struct {
	processNumber int
	log           gcLog
	logOffset     int64 // how many bytes of the GC log have been read

	mntrValues    map[string]float64 // the values of the latest mntr reply, refreshed every slowPollInterval
	mntrQueriedAt time.Time

	pid             int
	gcThreads       []int // the IDs of the garbage collector's threads
	threadsListedAt time.Time
}

// slowPollInterval is the time between the more expensive queries: mntr, and listing the JVM's threads.
const slowPollInterval = time.Second

// Metrics implements [cluster.Metered].
func (t *Target) Metrics(ctx context.Context, n *cluster.Node) (map[string]float64, error) {
	t.mu.Lock()
	w := t.nodeMetrics[n.Name()]
	if w == nil {
		w = &nodeMetrics{}
		t.nodeMetrics[n.Name()] = w
	}
	t.mu.Unlock()
	w.mu.Lock()
	defer w.mu.Unlock()
	if number := n.Lives(); number != w.processNumber {
		w.processMetrics = processMetrics{processNumber: number}
	}
	text, err := queryNode(ctx, n, "srvr")
	if err != nil {
		return nil, err
	}
	s, err := parseSrvr(text)
	if err != nil && !errors.Is(err, errNotServing) {
		return nil, err
	}
	if err == nil && time.Since(w.mntrQueriedAt) >= slowPollInterval {
		if text, err := queryNode(ctx, n, "mntr"); err == nil {
			w.mntrValues = parseMntr(text)
			w.mntrQueriedAt = time.Now()
		}
	}
	if err := w.readLog(filepath.Join(n.Dir(), "notes", gcLogName(w.processNumber))); err != nil {
		return nil, err
	}
	v := map[string]float64{}
	addServerMetrics(v, s, w.mntrValues)
	addGCMetrics(v, &w.log)
	if cpu, ok := w.gcCPUTime(n); ok {
		v[run.KVGCCPU] = float64(cpu)
	}
	return v, nil
}

// readLog parses what was appended to the GC log since the last call.
func (m *processMetrics) readLog(path string) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // The JVM has not created the log yet.
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	n, err := io.Copy(&m.log, io.NewSectionReader(f, m.logOffset, 1<<62))
	m.logOffset += n
	return err
}

// addServerMetrics adds the metrics from a node's srvr and mntr replies to v.
func addServerMetrics(v map[string]float64, s server, mntrValues map[string]float64) {
	if s.mode != "" {
		v[run.KVClients] = max(0, s.connections-1) // Exclude the connection of this query.
		v[run.ZKOutstandingRequests] = s.outstandingRequests
		v[run.ZKReceived] = s.packetsReceived
		v[run.ZKSent] = s.packetsSent
		v[run.ZKZnodes] = s.znodeCount
		v[run.ZKLatencyAvg] = s.avgLatencyMS * 1e6
		v[run.ZKLatencyMax] = s.maxLatencyMS * 1e6
		v[run.ZKEpoch] = float64(s.zxid >> 32)
		v[run.ZKTransactions] = float64(s.zxid & (1<<32 - 1))
		v[run.ZKIsLeader] = 0
		if s.isLeader() {
			v[run.ZKIsLeader] = 1
		}
	}
	for name, zk := range map[string]string{
		"request_read": "readlatency", "request_update": "updatelatency", "quorum_ack": "quorum_ack_latency",
		"txnlog_fsync": "fsynctime",
	} {
		count, ok := mntrValues["zk_cnt_"+zk]
		if !ok {
			continue
		}
		v[run.MetricName(run.ZKStageCount, name)] = count
		v[run.MetricName(run.ZKStageTime, name)] = mntrValues["zk_sum_"+zk] * 1e6
	}
}

// addGCMetrics adds the metrics from the GC log to v.
func addGCMetrics(v map[string]float64, l *gcLog) {
	for pause, s := range map[string]*pauseStats{"gc_pause": &l.gcPauses, "other_pause": &l.otherPauses} {
		v[run.MetricName(run.KVPauseCount, pause)] = float64(s.count)
		v[run.MetricName(run.KVPauseP99, pause)] = float64(s.durations.Quantile(0.99))
		v[run.MetricName(run.KVPauseMax, pause)] = float64(s.durations.Max())
	}
	v[run.KVGCPause] = float64(l.gcPauses.ns)
	v[run.KVGCCycles] = float64(l.collections)
	v[run.KVTotalAllocBytes] = float64(l.allocatedBytes)
	v[run.ZKHeapBeforeGC] = float64(l.heapBytesBefore)
	v[run.ZKHeapAfterGC] = float64(l.heapBytesAfter)
	v[run.ZKAllocStallCount] = float64(l.allocationStalls.count)
	v[run.ZKAllocStallTime] = float64(l.allocationStalls.ns)
	for _, kind := range []string{pauseYoung, pauseFull, pauseMark} {
		s := l.pausesByKind[kind]
		if s == nil {
			s = &pauseTotal{}
		}
		v[run.MetricName(run.ZKGCPauseCount, kind)] = float64(s.count)
		v[run.MetricName(run.ZKGCPauseTime, kind)] = float64(s.ns)
	}
}

// gcThreadPattern matches the kernel's names of the threads that do garbage collection. The serial collector runs in
// the JVM's "VM Thread".
var gcThreadPattern = regexp.MustCompile(`^(GC Thread|G1 |Z[A-Z]|VM Thread)`)

// gcCPUTime returns the CPU time of the garbage collector's threads, in nanoseconds.
func (m *processMetrics) gcCPUTime(n *cluster.Node) (sum int64, ok bool) {
	if time.Since(m.threadsListedAt) >= slowPollInterval {
		m.gcThreads = m.gcThreads[:0]
		m.threadsListedAt = time.Now()
		pids, err := n.Pids()
		if err != nil {
			return 0, false
		}
		for _, pid := range pids {
			tasks, err := proc.Tasks(pid)
			if err != nil {
				return 0, false
			}
			for _, task := range tasks {
				if gcThreadPattern.MatchString(task.Name) {
					m.pid = pid
					m.gcThreads = append(m.gcThreads, task.TID)
				}
			}
		}
	}
	for _, tid := range m.gcThreads {
		b, err := os.ReadFile("/proc/" + strconv.Itoa(m.pid) + "/task/" + strconv.Itoa(tid) + "/schedstat")
		if err != nil {
			return 0, false
		}
		s, err := proc.ParseSchedStat(b)
		if err != nil {
			return 0, false
		}
		sum += int64(s.Run)
	}
	return sum, len(m.gcThreads) > 0
}
