package scenarios

import (
	"strings"
	"testing"
)

func TestUnsupportedOrInvalidWorkloadIsRejectedWithItsLineNumber(t *testing.T) {
	const program = "{kind: exec, command: ./store, port: 7000, client: "
	for _, tt := range []struct{ target, workload, want string }{
		{"{kind: etcd}", "{kind: watch, watchers: 2, stall: 1s}", ""},
		{"{kind: nats}", "{kind: watch}", ""},
		{program + "./client}", "{kind: watch, mix: {txn: 100%}}", ""},
		{program + "etcd}", "{mix: {range: 100%}}", ""},
		{program + "redis}", "{kind: watch}", "redis does not support the workload watch"},
		{"{kind: kvserver}", "{kind: watch}", "kvserver does not support the workload watch"},
		{"{kind: kvserver}", "{mix: {range: 100%}}", "kvserver does not support the operation range"},
		{"{kind: nats}", "{kind: watch, mix: {txn: 100%}}", "nats does not support the operation txn"},
		{"{kind: nats}", "{kind: watch, mix: {txn: 100%}}", "it runs on etcd, exec with"},
		{"{kind: etcd}", "{watchers: 2}", "the workload kv has no setting watchers"},
		{"{kind: etcd}", "{kind: watch, distance: 1}", "1 is out of range"},
		{"{kind: etcd}", "{kind: watch, stall: soon}", "soon"},
	} {
		src := "version: 1\nname: x\ntarget: " + tt.target + "\nworkload: " + tt.workload +
			"\ntimeline: {baseline: 1s}\n"
		_, err := Parse([]byte(src), "x.yaml")
		if (err == nil) != (tt.want == "") ||
			(err != nil && !(strings.Contains(err.Error(), tt.want) && strings.Contains(err.Error(), "x.yaml:4"))) {
			t.Errorf("%s on %s: %v; want %q at line 4", tt.workload, tt.target, err, tt.want)
		}
	}
}
