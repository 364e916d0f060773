package diagnose

import (
	"archive/zip"
	"strings"
	"testing"

	"brownout/internal/dev/tablecheck"
	"brownout/internal/run"
)

// Each recording is a real run, reduced to the files that a diagnosis reads.
func TestRecordedRunsGetTheRightAnswerAndAgreeWithTheirTables(t *testing.T) {
	for name, tt := range map[string]struct{ causes, firstLine, evidence, remedy string }{
		"healthy-pool":        {firstLine: "no slowdown"},
		"burst-and-slow-link": {"network@n1", "round-trip time", "offered load rose", "link"},
		"slow-disk-and-link":  {"disk@n1 network@n1", "fsync latency", "", "move the leader"},
		"rare-slow-fsyncs":    {"disk@n2", "tail of fsync latency", "", "disk"},
		"low-rate":            {"disk@n2", "disk on n2, in", "", "disk"},
		"full-pool":           {"overload@n2", "connection slot", "", "enlarge the pool"},
		"dropped-index":       {"cpu@n1", "select id from orders", "", "EXPLAIN"},
		"alter-table":         {"locks@n1", "select id from orders", "alter table orders", "pg_blocking_pids"},
		"full-link":           {"network@n3", "waiting for bandwidth", "delivered a flat", remedySendLess},
		"wavering-delay":      {"network@n1", "round-trip time", "", "compare the link's traffic"},
		"large-ranges":        {"cpu@n1", "rangeKeys", "requests from n2", "ranges"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := diagnoseRecording(t, name)
			if err := tablecheck.Check(d); err != nil {
				t.Error(err)
			}

			var causes []string
			for _, s := range d.Suspects {
				causes = append(causes, s.Culprit+"@"+s.Node)
			}
			assertEqual(t, "causes", strings.Join(causes, " "), tt.causes)
			assertEqual(t, "has a remedy", d.Bottleneck.Remedy != "", tt.remedy != "")

			evidence := strings.Join(d.Bottleneck.Evidence, "\n")
			for _, text := range [][2]string{{d.Text, tt.firstLine}, {evidence, tt.evidence}, {d.Bottleneck.Remedy, tt.remedy}} {
				if !strings.Contains(text[0], text[1]) {
					t.Errorf("%q lacks %q", text[0], text[1])
				}
			}
		})
	}
}

func diagnoseRecording(t *testing.T, name string) run.Diagnosis {
	t.Helper()
	files, err := zip.OpenReader("testdata/recordings/" + name + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()

	d, err := Run(files, Options{})
	if err != nil {
		t.Fatal(err)
	}
	return d
}
