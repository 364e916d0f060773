package judge

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestRunWarnsIfTheNodesDataLieOnANetworkFileSystem(t *testing.T) {
	for fileSystem, wantWarning := range map[string]bool{
		"nfs": true, "lustre": true, "fuse": true,
		"ext4": false, "overlay": false, "": false,
	} {
		st := newHealthyRun()
		st.manifest.Host.Filesystem = fileSystem
		res := mustJudge(t, st.files(t))

		isWarned := strings.Contains(strings.Join(res.Warnings, "\n"), "network file system")
		if res.Verdict != run.Pass || isWarned != wantWarning {
			t.Errorf("%q: %s with the warnings %q", fileSystem, res.Verdict, res.Warnings)
		}
	}
}
