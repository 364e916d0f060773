package program

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/plan"
)

func TestReadinessLogSearchIgnoresOutputOfEarlierProcesses(t *testing.T) {
	const earlier = "listening on 7000\n"
	dir, scan := t.TempDir(), logScan{offsets: [2]int64{0, int64(len(earlier))}}
	for _, tt := range []struct{ stdout, want string }{
		{earlier, ""},
		{earlier + "starting\nlistening on", ""},
		{earlier + "starting\nlistening on 7001\n", "listening on 7001\n"},
	} {
		for name, text := range map[string]string{"stdout.log": tt.stdout, "stderr.log": ""} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		line, err := scan.search(dir, `^listening on \d+$`)
		if string(line) != tt.want || (err == nil) != (tt.want != "") {
			t.Errorf("%q: found %q, %v", tt.stdout, line, err)
		}
	}
}

func TestReadinessFieldCountsWithoutMatch(t *testing.T) {
	for response, isReady := range map[string]bool{
		`{"ready": true}`:  true,
		`{"ready": "yes"}`: true,
		`{"ready": false}`: false,
		`{"other": true}`:  false,
		`starting`:         false,
	} {
		if err := checkResponse([]byte(response), plan.Question{Field: "ready"}); (err == nil) != isReady {
			t.Errorf("%s: %v, want ready = %v", response, err, isReady)
		}
	}
}
