package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestLockAroundFsyncIsTheCauseOnlyIfTheDiskDidNotChange(t *testing.T) {
	// oneSecond returns requests that waited for waitMS behind fsyncs of fsyncMS.
	oneSecond := func(requests int64, waitMS, fsyncs, fsyncMS float64) *nodeTraffic {
		return &nodeTraffic{
			tracedNS: 1e9,
			served:   []run.RequestTotals{requestsFromClients(requests, waitMS, "blocked/request disk/sync")},
			profile:  nodeProfile{fsyncsPerNS: fsyncs / 1e9, fsyncLatency: fsyncMS * 1e6},
		}
	}
	before := oneSecond(1000, 4, 200, 3)

	for name, tt := range map[string]struct {
		now  *nodeTraffic
		want bool
	}{
		"a hot row":                 {oneSecond(200, 40, 200, 3), true},
		"a group commit":            {oneSecond(800, 6, 200, 3), false},
		"a slower disk":             {oneSecond(100, 90, 100, 9), false},
		"more fsyncs":               {oneSecond(320, 40, 320, 3), false},
		"several fsyncs per commit": {oneSecond(50, 90, 200, 3), false},
	} {
		assertEqual(t, name, takesTurnsToSync(tt.now, before), tt.want)
	}
}

func TestOnsetOfADelayIsNotALackOfBandwidth(t *testing.T) {
	meter := slices.IndexFunc(stateMeters, func(m stateMeter) bool { return m.state == run.OnLink && m.unit == "ns" })

	for name, tt := range map[string]struct {
		sliceNS     int64
		queueShares []float64
		want        bool
	}{
		"queueing only in the first second":     {1e9, []float64{0.9, 0.01}, false},
		"queueing that lasts":                   {1e9, []float64{0.9, 0.9}, true},
		"one slice, measured without its edges": {3e9, []float64{0.9}, true},
	} {
		sum := rowSum{row: row{
			delaySite: delaySite{state: run.OnLink, node: "n1"},
			signals:   []run.Signal{{Name: stateMeters[meter].name, Unit: "ns"}},
		}}
		for _, share := range tt.queueShares {
			node := &nodeBreakdown{measurements: make([]measurement, len(stateMeters))}
			node.measurements[meter].utilization = share
			sum.seenIn = append(sum.seenIn, &timeBreakdown{
				period: period{Span: run.Span{End: tt.sliceNS}},
				nodes:  map[string]*nodeBreakdown{"n1": node},
			})
		}

		sum.noteLackOfBandwidth()
		assertEqual(t, name, sum.lacksBandwidth, tt.want)
	}
}
