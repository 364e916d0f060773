package metric

import (
	"testing"

	"brownout/internal/plan"
)

func TestMainOpIsTheMostFrequentWriteUnlessThatIsRare(t *testing.T) {
	mix := func(read, write string, writeShare float64) []plan.Share {
		return []plan.Share{{Kind: read, P: 1 - writeShare}, {Kind: write, P: writeShare}}
	}
	shop := &plan.HTTPLoad{Requests: []plan.HTTPRequest{{Name: "list", Method: "GET"}, {Name: "buy", Method: "POST"}}}

	for _, tt := range []struct {
		name string
		load plan.Load
		want string
	}{
		{"just enough writes", plan.Load{Mix: mix("get", "put", 0.05)}, "put"},
		{"too few writes", plan.Load{Mix: mix("get", "put", 0.049)}, "get"},
		{"HTTP requests", plan.Load{Kind: plan.HTTPKind, HTTP: shop, Mix: mix("list", "buy", 0.2)}, "buy"},
		{"a load tool", plan.Load{Tool: &plan.Tool{}, Mix: mix("list", "buy", 0.2)}, AllOps},
	} {
		if got := MainOp(tt.load); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
