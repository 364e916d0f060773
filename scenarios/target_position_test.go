package scenarios

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestGroupsInheritOrReplaceThePositionProbe(t *testing.T) {
	const probe = `position: {http: ":1/status", field: applied}`
	for _, tt := range []struct{ target, want string }{
		{probe + `, groups: {a: {}}`, `{"http":":1/status","field":"applied"}`},
		{probe + `, groups: {a: {}, b: {position: none}}`, `{"none":true}`},
		{probe + `, groups: {a: {position: {delay: 1s}}}`, `{"http":":1/status","field":"applied","delay_ns":1000000000}`},
		{`groups: {a: {position: {max_pause: 1s}}}, ` + probe, `"field":"applied","max_pause_ns":1000000000}`},
		{probe + `, groups: {a: {position: {command: lsn}}}`, `{"command":["lsn"]}`},
		{`position: {metric: applied}, metrics: ":9/metrics"`, `{"http":":9/metrics","metric":"applied"}`},
		{`position: {metric: applied}`, "names a metric, but no endpoint"},
		{`position: {metric: "a{b", http: ":9/"}`, "is not a series"},
		{`position: {metric: a, field: b, http: ":9/"}`, "needs neither field nor match"},
		{`position: {field: applied}`, "has no response"},
		{`position: {command: lsn, unit: bytes}`, `"unit":"bytes"`},
		{`position: {unit: bytes}`, "a unit, but no probe"},
		{`position: {http: status}`, "is not of the form :PORT/PATH"},
		{`position: applied`, "is neither none nor a probe"},
		{`nodes: 3`, "a line such as position:"},
	} {
		s, err := Parse(fmt.Appendf(nil, "version: 1\nname: x\ntimeline: {baseline: 2s}\nexpect: [max(lag) in run < 9]\n"+
			"target: {kind: exec, command: store, port: 1, client: ./client, %s}\n", tt.target), "x.yaml")
		got := fmt.Sprint(err)
		if err == nil {
			target := s.Target.toPlan()
			groups := target.NodeGroups()
			encoded, _ := json.Marshal(target.Of(groups[len(groups)-1]).Program.Position)
			got = string(encoded)
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s:\n got %s\nwant %s", tt.target, got, tt.want)
		}
	}
}
