package etcd

import (
	"strings"
	"testing"
)

func TestCompactionBatchUsesTheFlagOfItsVersion(t *testing.T) {
	for _, tt := range []struct{ version, batch, want string }{
		{"3.5.2", "10", " --experimental-compaction-batch-limit=10"},
		{"3.7.4", "10", " --compaction-batch-limit=10"},
		{"3.7.4", "", ""},
	} {
		config := withDefaults(map[string]string{"version": tt.version, optionCompactionBatch: tt.batch})
		flags := strings.Join(settingsFlags(config), " ")
		if _, rest, _ := strings.Cut(flags, "--quota-backend-bytes="+config["quota"]); rest != tt.want {
			t.Errorf("%+v: got %s", tt, flags)
		}
	}
}
