package catalog

import (
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
)

func TestWorkloadSmokeTestSendsEachKindOfOperationOnce(t *testing.T) {
	for _, tt := range []struct{ workload, mix, want string }{
		{"kv", "get put cas", "put get cas"},
		{"kv", "get append", "append get"},
		{"kv", "get", "get"},
		{"watch", "put delete", "revision watch put poll get delete"},
		{"lease", "inspect", "acquire inspect renew release"},
		{"stream", "publish", "publish consume"},
		{"queue", "enqueue", "enqueue dequeue"},
		{"http", "browse checkout", "browse checkout"},
	} {
		load := plan.Load{Kind: tt.workload}
		for name := range strings.FieldsSeq(tt.mix) {
			load.Mix = append(load.Mix, plan.Share{Kind: name})
		}
		w, _ := ForLoad(load)
		var sent []string
		w.Try(load, func(req history.Request, _ string) history.Reply {
			sent = append(sent, string(req.Kind))
			if !strings.HasPrefix(FirstKey, req.Key) {
				t.Errorf("%s: %s of the key %q", tt.workload, req.Kind, req.Key)
			}
			return history.Reply{}
		})
		if got := strings.Join(sent, " "); got != tt.want {
			t.Errorf("%s with %s: sent %s, want %s", tt.workload, tt.mix, got, tt.want)
		}
	}
}
