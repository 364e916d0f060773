package httpload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/jsonfield"
)

// maxQuotedLength limits the characters of a response that a message quotes.
const maxQuotedLength = 60

// readBack looks for the effect of an earlier request. op.Data is a [payload.ReadBack]. The attempt succeeds only if
// the response shows that the effect is present, or that it is absent.
func (c *caller) readBack(ctx context.Context, addr string, deadline time.Time, op history.Request) client.Attempt {
	var query payload.ReadBack
	written := c.requests[op.Kind]
	if json.Unmarshal([]byte(op.Data), &query) != nil || query.Verify < 0 || query.Verify >= len(written.Verify) {
		return client.Attempt{Result: client.Refused, Err: fmt.Errorf("%s has no read-back %s", op.Kind, op.Data)}
	}
	v := written.Verify[query.Verify]
	read := plan.HTTPRequest{
		Method: http.MethodGet, Path: expandReplyInPath(v.Path, query.Fields), Headers: readBackHeaders(written, v),
	}
	path := secret.Mask(Expand(read.Path, op))
	resp, failed := c.send(ctx, addr, deadline, read, op, true)
	if failed.Err != nil {
		return failed
	}
	effect, err := effectOf(v, plan.ExpandReply(Expand(v.Value, op), query.Fields), resp)
	if err != nil {
		return client.Attempt{Result: client.Refused, Err: fmt.Errorf("GET %s: %w", path, err)}
	}
	effect.Path = path
	return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: payload.Encode(effect)}}
}

// expandReplyInPath replaces each {reply.FIELD} in a path. It escapes the values, so that each stays one segment of the
// path or one value of the query.
func expandReplyInPath(path string, fields map[string]string) string {
	expand := func(text string, escape func(string) string) string {
		escaped := map[string]string{}
		for name, value := range fields {
			escaped[name] = escape(value)
		}
		return plan.ExpandReply(text, escaped)
	}
	path, query, hasQuery := strings.Cut(path, "?")
	path = expand(path, url.PathEscape)
	if hasQuery {
		return path + "?" + expand(query, url.QueryEscape)
	}
	return path
}

// idField is the field of a reply that may also come from the header Location.
const idField = "id"

// withIDFromLocation completes the fields of a reply that has no id in its body. The id is then the last segment of the
// path in the header Location, as 17 is in /orders/17.
func withIDFromLocation(fields map[string]string, location string) map[string]string {
	u, err := url.Parse(location)
	if err != nil || fields[idField] != "" {
		return fields
	}
	path := strings.TrimRight(u.EscapedPath(), "/")
	id, _ := url.PathUnescape(path[strings.LastIndex(path, "/")+1:]) // EscapedPath is always valid
	if id == "" || len(id) > maxFieldBytes {
		return fields
	}
	completed := map[string]string{idField: id}
	maps.Copy(completed, fields)
	return completed
}

// readBackHeaders returns the headers of a request that its read-back needs too, such as a login or a tenant. It omits
// those that describe the write itself.
func readBackHeaders(written plan.HTTPRequest, v plan.HTTPVerify) map[string]string {
	headers := maps.Clone(written.Headers)
	maps.DeleteFunc(headers, func(name, _ string) bool {
		name = strings.ToLower(name)
		return strings.HasPrefix(name, "content-") || strings.HasPrefix(name, "if-") ||
			plan.IsIdempotencyHeader(name) || (name == "host" && v.On != "")
	})
	return headers
}

// effectOf interprets the response to a read-back. want is v.Value with its placeholders replaced. An error means that
// the response shows neither the presence nor the absence of the effect.
func effectOf(v plan.HTTPVerify, want string, resp response) (payload.Effect, error) {
	status := fmt.Sprint("HTTP ", resp.status)
	isGone := resp.status == http.StatusNotFound || resp.status == http.StatusGone
	readsBody := v.Field != "" || v.Value != "" || v.Count != ""
	switch found := matchesStatus(v.Status, resp.status); {
	case resp.injected:
		return payload.Effect{}, injectedError(resp.status)
	case !found && !isGone && resp.status/100 != 2:
		return payload.Effect{}, fmt.Errorf("%s %s", status, http.StatusText(resp.status))
	case !found, isGone && readsBody:
		return payload.Effect{Seen: status}, nil
	case !readsBody:
		return payload.Effect{Count: 1, Seen: status}, nil
	case resp.truncated:
		return payload.Effect{}, fmt.Errorf("the body is larger than %d MiB", maxKeptBodyBytes>>20)
	}
	return effectInBody(v, want, bytes.TrimSpace(resp.body))
}

// effectInBody applies the field, the value and the count of a read-back to the body of its response.
func effectInBody(v plan.HTTPVerify, want string, body []byte) (payload.Effect, error) {
	doc, notJSON := jsonfield.Parse(body)
	bodyIsValue := string(body) == strings.TrimSpace(want) || equalsText(valueAt(doc, "."), want)
	switch {
	case len(body) == 0:
		return payload.Effect{Seen: "an empty body"}, nil
	case v.Field == "" && v.Value != "" && !bodyIsValue:
		return payload.Effect{Seen: "the body " + quote(string(body)) + ", not " + quote(want), Differs: true}, nil
	case v.Field == "" && v.Count == "":
		return payload.Effect{Count: 1, Seen: "the body " + quote(want)}, nil
	case notJSON != nil:
		return payload.Effect{}, fmt.Errorf("the body is not JSON: %s", quote(string(body)))
	}
	if v.Field != "" {
		field := valueAt(doc, v.Field)
		switch {
		case field == nil:
			return payload.Effect{Seen: describeField(v.Field, nil)}, nil
		case v.Value != "" && !equalsText(field, want):
			return payload.Effect{Seen: describeField(v.Field, field) + ", not " + quote(want), Differs: true}, nil
		case v.Value == "" && doc.IsEmpty(v.Field):
			return payload.Effect{Seen: describeField(v.Field, field), Differs: true}, nil
		case v.Count == "":
			return payload.Effect{Count: 1, Seen: describeField(v.Field, field)}, nil
		}
	}
	field := valueAt(doc, v.Count)
	count, ok := countOf(field)
	switch {
	case !ok:
		return payload.Effect{}, fmt.Errorf("%s is neither a count nor an array", describeField(v.Count, field))
	case field == nil:
		return payload.Effect{Seen: describeField(v.Count, nil)}, nil
	}
	return payload.Effect{Count: count, Seen: fmt.Sprint("a count of ", count)}, nil
}

// describeField describes the value of a JSON field for a message.
func describeField(path string, v any) string {
	if v == nil {
		return "no field " + path
	}
	text, _ := scalarText(v)
	return path + " = " + quote(cmp.Or(text, string(payload.Encode(v))))
}

// quote quotes the start of a text from a response.
func quote(text string) string {
	text = secret.Mask(text)
	if short := fmt.Sprintf("%.*s", maxQuotedLength, text); short != text {
		text = short + "…"
	}
	return fmt.Sprintf("%q", text)
}
