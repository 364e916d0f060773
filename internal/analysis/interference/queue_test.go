package interference

import (
	"math/rand/v2"
	"testing"

	"brownout/internal/history"
	"brownout/internal/run"
	"brownout/internal/stats"
)

func TestQueueIsAttributedOnlyAsFastAsTimeWasLost(t *testing.T) {
	busy := steady(Cost{Share: 0.2}) // adds up to 12.5 ms in each step, and a fifth of the rise
	for _, tt := range []struct {
		name     string
		loss     Loss
		waits    []float64 // in each step of 50 ms; -1 for a step without a success
		backlogs []float64
	}{
		{"less than one request waits", busy, []float64{0, 9, 10}, []float64{0, 0, 10}},
		{"a queue grows faster", busy, []float64{0, 12, 32, 62}, []float64{0, 12, 28.5, 47}},
		{"it stands and drains", busy, []float64{0, 12, 32, 62, 62, 16, 0}, []float64{0, 12, 28.5, 47, 59.5, 16, 0}},
		{"a step without successes", busy, []float64{0, 12, -1, 47}, []float64{0, 12, 12, 44}},
		{"a pause", busy, []float64{0, 14, 28, 20, 30}, []float64{0, 0, 0, 0, 10}},
		{"a long wait is no pause", steady(Cost{Share: 0.2, Slowest: ms}), []float64{0, 14}, []float64{0, 14}},
		{"each request waits for the disk", steady(Cost{Typical: 10 * ms, Slowest: 50 * ms}), []float64{0, 60}, []float64{0, 50}},
		{"due in a stall", stallOf(Disk, 50, 330), []float64{0, 200, 300}, []float64{0, 200, 300}},
		{"served in a stall", stallOf(Disk, 60, 320), []float64{0, 200}, []float64{0, 200}},
	} {
		var ops []history.Op
		for i, wait := range tt.waits {
			if wait >= 0 {
				ops = append(ops, puts(float64(50*i), float64(50*i+50), 1+wait)...)
			}
		}

		var got []float64
		q := New([]Loss{tt.loss}, openLoop(ops)).queues()
		for i := range int64(len(tt.waits)) {
			got = append(got, q.at(history.Put, 50*i*ms).backlog/ms)
		}
		assertEqual(t, tt.name, got, tt.backlogs)
	}
}

func TestQueueThatTimeoutsCapStaysTheStoresOwn(t *testing.T) {
	var ops []history.Op
	for due := 0.0; due < 10_000; due += 10 {
		o := put(due, min(1+due/2, 900))
		if due > 1800 && int(due)%20 == 0 {
			o.Outcome = history.Unknown
		}
		ops = append(ops, o)
	}

	q := New([]Loss{steady(Cost{Share: 0.1, Slowest: 30 * ms})}, openLoop(ops)).queues()
	assertEqual(t, "backlog", q.at(history.Put, 9000*ms).backlog, q.at(history.Put, 2000*ms).backlog)
	assertEqual(t, "mostly due to the host", q.isBackedUp(9000*ms), false)
}

// simulateServer returns the requests of a server with one queue and a service time of 2 ms. From 5 s on, others take a
// share of its time in random slices of 4 ms. The arrivals depend only on the seed.
func simulateServer(seed uint64, utilization, share float64) (ops []history.Op, host Recorded) {
	arrivals, others := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	intervals := make([]run.HostCPUInterval, 60)
	var free float64
	for due := 0.0; due < 10_000; due += arrivals.ExpFloat64() * 2 / utilization {
		free = max(free, due) + 2
		if due >= 5000 && others.Float64() < share/(1-share)/2 {
			free += 4
			intervals[int(free/500)].StolenCPU += 4.0 / 500
		}
		ops = append(ops, put(due, free-due))
	}
	for i := range intervals {
		intervals[i].Threads = map[string]run.ThreadTimes{"n1": {}}
	}
	host = recordedIntervals(intervals...)
	host.Requests = openLoop(ops)
	return ops, host
}

// The truth is the same server on a quiet host. Near saturation, the loss multiplies its latency.
func TestBoundContainsTheTruthOfASimulatedQueue(t *testing.T) {
	quantileOf := func(ops []history.Op, q float64, c *Correction) float64 {
		var latencies []float64
		for _, o := range ops {
			if faultPeriod[0].Contains(o.Due) {
				latencies = append(latencies, float64(c.Apply(&o, new(history.Op)).Return-o.Due)/ms)
			}
		}
		return stats.Quantile(latencies, q)
	}

	for seed, utilization := range []float64{0.4, 0.6, 0.8, 0.9, 0.95, 0.99, 1.5} {
		quiet, _ := simulateServer(uint64(seed), utilization, 0)
		for _, share := range []float64{0.01, 0.03, 0.05, 0.2, 0.5} {
			busy, host := simulateServer(uint64(seed), utilization, share)
			m := New(host.Losses(), host.Requests)

			// Without a lasting queue, a small loss is ignored. It then costs a request one time slice.
			ignored := 0.0
			if utilization < 0.9 && share <= 0.05 {
				ignored = 4
			}

			for _, q := range []float64{0.5, 0.9, 0.99} {
				truth, bound := quantileOf(quiet, q, nil), quantileOf(busy, q, m.Correct(faultPeriod, q))
				if bound > 1.05*truth+ignored {
					t.Errorf("utilization %v, share %v, quantile %v: %.1f ms is corrected to %.1f, but the truth is %.1f",
						utilization, share, q, quantileOf(busy, q, nil), bound, truth)
				}
			}
		}
	}
}

func TestBurstOfRequestsOnABusyDiskIsNoJump(t *testing.T) {
	busyDisk := Loss{Span: spanOf(0, 1000), Source: Disk, Cost: Cost{Typical: 20 * ms, Slowest: 30 * ms}}
	m := New([]Loss{busyDisk}, Load{})
	last := queueStep{count: 2, slowest: 50 * ms}
	for _, tt := range []struct {
		name string
		step queueStep
		want bool
	}{
		{"seven requests that each waited for the disk", queueStep{count: 7, slowest: 270 * ms}, false},
		{"more than their waits explain", queueStep{count: 7, slowest: 271 * ms}, true},
		{"a single request", queueStep{count: 1, slowest: 270 * ms}, true},
	} {
		assertEqual(t, tt.name, m.isJump(last, tt.step, spanOf(100, 150)), tt.want)
	}
}
