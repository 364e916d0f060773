package catalog

import (
	"strconv"

	"brownout/internal/history"
	"brownout/internal/plan"
)

// httpWorkload sends the HTTP requests that a scenario defines. [ForLoad] uses their names as the workload's
// operations, and the client builds each HTTP request from an operation's kind, key and value.
var httpWorkload = Workload{
	Name: plan.HTTPKind,
	Rate: 100,
	BuildRequest: func(id int64, kind history.Kind, key string) history.Request {
		return history.Request{Kind: kind, Key: key, Value: "v" + strconv.FormatInt(id, 10)}
	},
}
