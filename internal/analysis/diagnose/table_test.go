package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

// newRow returns a row of ms milliseconds that stands out, and applies the given changes to it.
func newRow(state run.State, node string, ms float64, changes ...func(*row)) *row {
	r := &row{delaySite: delaySite{state: state, node: node}, ns: ms * 1e6, ownNS: ms * 1e6, standsOut: true}
	r.isExact = slices.Contains(exactStates, state)
	for _, change := range changes {
		change(r)
	}
	return r
}

func asCause(r *row)     { r.isCause = true }
func asOrdinary(r *row)  { r.standsOut = false }
func asIndirect(r *row)  { r.isIndirect = true }
func onAllNodes(r *row)  { r.onAllNodes = true }
func loadingHost(r *row) { r.loadsHost, r.isExact = true, true }
func withMeter(r *row)   { r.notes = []string{"measured"} }

func towards(peer string) func(*row) { return func(r *row) { r.peer = peer } }

func tracedAs(wait string) func(*row) {
	return func(r *row) {
		r.traced = &siteDelay{waits: []measuredWait{{RequestWait: parseWait(wait)}}, callPath: []string{clientEnd, "n1"}}
		r.isAtCallee = r.node != "n1"
	}
}

// formatRows lists the culprit and the milliseconds of each row that has time.
func formatRows(rows []*row) string {
	var texts []string
	for _, r := range rowsWhere(rows, func(r *row) bool { return r.ns > 1 }) {
		texts = append(texts, fmt.Sprintf("%s %.3g", r.culprit(), r.ns/1e6))
	}
	return strings.Join(texts, ", ")
}

func TestCausesAreTheRowsThatAloneWouldBeASlowdown(t *testing.T) {
	for _, tt := range []struct {
		name string
		rows []*row
		want string
	}{
		{"a tiny second cause", []*row{newRow(run.OnLink, "n1", 1, asCause), newRow(run.InDisk, "n1", 90, asCause)}, "disk 90, network 1"},
		{"a larger row comes first", []*row{newRow(run.OnLink, "n1", 1, asCause), newRow(run.InDisk, "n1", 9)}, "disk 9, network 1"},
		{"a quarter of the time", []*row{newRow(run.InDisk, "n1", 25), newRow(run.InGC, "n1", 24)}, "disk 25"},
		{"less than that", []*row{newRow(run.InDisk, "n1", 24)}, ""},
		{"only drift", []*row{newRow(run.InDisk, "n1", 29, asOrdinary)}, ""},
		{"more than drift", []*row{newRow(run.InDisk, "n1", 30, asOrdinary)}, "disk 30"},
		{"two states of one cause", []*row{newRow(run.OnCPU, "n1", 15), newRow(run.Runnable, "n1", 10)}, "cpu 15, cpu 10"},
		{"one state on two nodes", []*row{newRow(run.OnCPU, "n1", 15), newRow(run.OnCPU, "n2", 10)}, ""},
		{"both ends of a link", []*row{newRow(run.OnLink, "n1", 15, towards("n2")), newRow(run.OnLink, "n2", 10)}, "network 15, network 10"},
		{"two links", []*row{newRow(run.OnLink, "n1", 15, towards("n2")), newRow(run.OnLink, "n3", 10)}, ""},
		{"two peers", []*row{newRow(run.OnDownstream, "n1", 15, towards("a")), newRow(run.OnDownstream, "n1", 10, towards("b"))}, ""},
	} {
		table := table{rows: tt.rows, total: 100e6}
		table.markLargestCause(100e6)
		assertEqual(t, tt.name, formatRows(slices.Concat(table.causes()...)), tt.want)
	}
}

func TestConfidenceFollowsTheShareAndTheKindOfEvidence(t *testing.T) {
	for name, tt := range map[string]struct {
		row  *row
		want float64
	}{
		"most of the time":        {newRow(run.InDisk, "n1", 60), confidenceLikely},
		"a little less":           {newRow(run.InDisk, "n1", 59), confidencePossible},
		"a quarter":               {newRow(run.InDisk, "n1", 25), confidencePossible},
		"mostly unattributed":     {newRow(run.InDisk, "n1", 24), confidenceDoubtful},
		"a few stalls of a disk":  {newRow(run.InDisk, "n1", 90, func(r *row) { r.tailNS = r.ownNS }), confidencePossible},
		"a guess":                 {newRow(run.OnLocks, "n1", 90, asIndirect), confidencePossible},
		"within its variation":    {newRow(run.InDisk, "n1", 90, asOrdinary), confidencePossible},
		"no function":             {newRow(run.OnCPU, "n1", 90), confidencePossible},
		"the run queue":           {newRow(run.Runnable, "n1", 90), confidencePossible},
		"a mutex without holder":  {newRow(run.OnLocks, "n1", 90, tracedAs("blocked in=mutex")), confidencePossible},
		"a mutex with holder":     {newRow(run.OnLocks, "n1", 90, tracedAs("blocked cpu in=mutex")), confidenceLikely},
		"a replica":               {newRow(run.OnDownstream, "n1", 90, tracedAs("peer/relayed")), confidencePossible},
		"a timed call":            {newRow(run.OnDownstream, "n1", 90, tracedAs("peer")), confidenceLikely},
		"many calls, no baseline": {newRow(inExtraCalls, "n1", 90, tracedAs("peer")), confidencePossible},
	} {
		f := findingBetween(nil, clusterBreakdown(100e6, nil))
		f.table = table{rows: []*row{tt.row}, total: 100e6}
		assertEqual(t, name, f.confidenceIn(f.table.rows), tt.want)
	}
}
