package program

import (
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestUnrecognizedLeaderProbeResponseIsExplained(t *testing.T) {
	const info = "# Replication\r\nrole:master\r\nconnected_slaves:0\r\nmaster_failover_state:no-failover\r\n"
	for _, tt := range []struct{ match, response, want string }{
		{"role: master", info, "target.leader.match `role: master` does not match the answer, whose nearest line is \"role:master\""},
		{"^leader", "Leader\n", `the answer "Leader"`},
		{"leader", "", "an empty answer"},
		{"", "StateLeader", `got the answer "StateLeader"`},
		{`role:(\w+)`, "role:slave", ""},
	} {
		got := describeUnrecognizedRole(plan.Question{Match: tt.match}, []byte(tt.response))
		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%q on %q: %q, want %q", tt.match, tt.response, got, tt.want)
		}
	}
}
