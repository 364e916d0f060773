package httpload

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// CheckVerify validates a read-back of the request r, except the server that it names. In each returned
// [kind.SettingError], Setting names a field of the read-back.
func CheckVerify(r plan.HTTPRequest, v plan.HTTPVerify) (out []kind.SettingError) {
	addMistake := func(field, msg, hint string) {
		out = append(out, kind.SettingError{Setting: field, Msg: msg, Hint: hint})
	}
	const placeholders = "the placeholders are {id}, {value}, {key}, {key.number} and {reply.FIELD}"
	samples := map[string]string{}
	for _, name := range v.ReplyFields() {
		samples[name] = "0"
	}
	out = Check(plan.HTTPRequest{Method: http.MethodGet, Path: plan.ExpandReply(v.Path, samples), Status: v.Status})
	for i, m := range out {
		if m.Setting == "path" && unknownPlaceholder(plan.ExpandReply(v.Path, samples)) != "" {
			out[i].Hint = placeholders
		}
	}
	if name := unknownPlaceholder(plan.ExpandReply(v.Value, samples)); name != "" && name != "{}" {
		addMistake("value", "unknown placeholder "+name, placeholders)
	}
	if slices.ContainsFunc(v.Status, func(status string) bool { return strings.HasPrefix(status, "5") }) {
		addMistake("status", "a 5xx status does not show that a request took effect", "write status: 200")
	}
	checkFieldPath := func(field, path string) {
		if strings.HasPrefix(path, "$.") || strings.ContainsAny(path, "[]{}") {
			addMistake(field, fmt.Sprintf("%q is not the path of a JSON field", path),
				"join names and array indexes with dots, as in items.0.id; a single dot is the whole reply")
		}
	}
	checkFieldPath("field", v.Field)
	checkFieldPath("count", v.Count)
	for _, name := range v.ReplyFields() {
		checkFieldPath("path", name)
	}
	if out != nil {
		return out
	}
	if !v.AddressesOwnID() && !strings.Contains(v.Path+v.Body, "{reply.") {
		addMistake("path", "several requests share this path, so it cannot show the effect of one of them",
			"put {id} into the request and into this path, or use an id from the reply, as in /orders/{reply.id}")
	}
	for _, name := range []string{"{id}", "{value}"} {
		if plan.HasPlaceholder(v.Path+" "+v.Body, name) && !r.Sends(name) && !r.Sends("{value}") {
			addMistake("path", "the request does not send "+name+", so the application cannot know it",
				"put "+name+" into the request, or use an id from the reply, as in /orders/{reply.id}")
		}
	}
	return out
}
