package httpload

import (
	"cmp"
	"fmt"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// An AcknowledgedRequest is one line of the file that a scenario's checks get.
type AcknowledgedRequest struct {
	ID     int64             `json:"id"` // the value of {id}
	Name   string            `json:"name"`
	Method string            `json:"method"`
	Path   string            `json:"path"` // with its placeholders replaced, and its secrets masked
	Key    string            `json:"key"`
	Status int               `json:"status"`
	Reply  map[string]string `json:"reply"` // see [payload.HTTPReply.Fields]; never nil
}

// AcknowledgedRequestOf describes an operation of the HTTP load l. ok is false unless the operation is one of the
// load's requests, and was acknowledged.
func AcknowledgedRequestOf(l plan.Load, op *history.Op) (_ AcknowledgedRequest, ok bool) {
	planned := l.HTTP.Request(string(op.Kind))
	reply, ok := payload.Acknowledgement(op)
	if !ok || planned == nil || op.Phase != "" {
		return AcknowledgedRequest{}, false
	}
	value := *cmp.Or(op.Value, new(fmt.Sprint("v", op.ID))) // the history omits the value of a request called get
	padding := history.Padding{Size: l.ValueSize, Compression: l.Compression}
	sent := history.Request{Key: op.Key, Value: padding.PadForKind(op.Kind, value)}
	if reply.Fields == nil {
		reply.Fields = map[string]string{}
	}
	return AcknowledgedRequest{
		ID: operationID(sent), Name: planned.Name, Method: planned.Method,
		Path: secret.Mask(Expand(planned.Path, sent)), Key: op.Key, Status: reply.Status, Reply: reply.Fields,
	}, true
}
