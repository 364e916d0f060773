package diagnose

import (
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
