package zookeeper

import (
	"strings"
	"testing"
)

// checkSettings must reject invalid "garbage" settings and reserved zoo.cfg lines.
func TestInvalidSettingsAreRejected(t *testing.T) {
	for _, tt := range []struct {
		config map[string]string
		want   string // a prefix of the only expected error, or "" if the settings are valid
	}{
		{nil, ""},
		{map[string]string{"garbage": "200MiB/s", "garbage_kept": "67108864"}, ""},
		{map[string]string{"garbage": "200"}, "garbage: "},
		{map[string]string{"garbage": "1MiB/s", "heap": "67108864", "garbage_kept": "67108864"}, "garbage_kept: 64MiB is more than half"},
		{map[string]string{"garbage_kept": "1048576"}, "garbage_kept: garbage_kept has no effect"},
		{map[string]string{"zoo_cfg": "# mine\n\njute.maxbuffer = 4000000\n"}, ""},
		{map[string]string{"zoo_cfg": "dataDir=/tmp"}, "zoo_cfg: dataDir is set by brownout"},
		{map[string]string{"zoo_cfg": "server.4=n4:1:2"}, "zoo_cfg: server.4 is set by brownout"},
		{map[string]string{"zoo_cfg": "fast"}, `zoo_cfg: "fast" is not a valid`},
	} {
		var all []string
		for _, m := range checkSettings(tt.config) {
			all = append(all, m.Setting+": "+m.Msg)
		}
		if got := strings.Join(all, "\n"); len(all) > 1 || (got == "") != (tt.want == "") ||
			!strings.HasPrefix(got, tt.want) {
			t.Errorf("%v: %q, want %q", tt.config, got, tt.want)
		}
	}
}
