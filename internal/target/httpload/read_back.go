package httpload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"brownout/internal/escape/secret"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/target/client"
	"brownout/internal/target/httpclient"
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
		Method: v.Method(), Path: expandReplyInPath(v.Path, query.Fields), Headers: readBackHeaders(written, v),
		Body: expandReplyInBody(v.Body, query.Fields),
	}
	path := secret.MaskReply(Expand(read.Path, op))
	if query.BypassCache {
		read.Path = withNewParameter(read.Path)
	}
	resp, failed := c.send(ctx, addr, deadline, read, op, true)
	if failed.Err != nil {
		return failed
	}

	effect, err := c.interpretReadBack(op, query, resp)
	if err != nil {
		return client.Attempt{Result: client.Refused, Err: fmt.Errorf("%s %s: %w", read.Method, path, err)}
	}
	effect.Path = path
	effect.ViaCache = slices.ContainsFunc(cacheHeaders, func(name string) bool { return resp.Header.Get(name) != "" })
	return client.Attempt{Reply: history.Reply{Outcome: history.OK, Data: payload.Encode(effect)}}
}

var cacheHeaders = []string{"Age", "Cache-Status", "X-Cache", "X-Cache-Status"}

// withNewParameter returns a path that no earlier request had. jQuery uses the same parameter to bypass caches.
func withNewParameter(path string) string {
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	return fmt.Sprint(path, separator, "_=", time.Now().UnixNano())
}

// interpretReadBack is [effectOf] for a response that fits the scenario's absent, or else the preflight's responses.
func (c *caller) interpretReadBack(
	op history.Request, query payload.ReadBack, resp httpclient.Response,
) (payload.Effect, error) {
	request := c.requests[op.Kind]
	v := request.Verify[query.Verify]
	expand := func(text string) string { return plan.ExpandReply(Expand(text, op), query.Fields) }

	effect, err := effectOf(v, expand(v.Value), resp)
	showsRecord := effect.Count > 0 || effect.Differs
	if v.Absent != nil && !resp.IsInjected() {
		if resp.Matches(*v.Absent, expand) {
			effect, err = payload.Effect{Seen: resp.Describe()}, nil
		} else if !showsRecord {
			err = fmt.Errorf("the response does not match absent: %s", resp.Describe())
		}
	}

	switch {
	case err != nil:
		return effect, err
	case query.Preflight:
		c.patterns.learn(request.Name, query, resp, effect.Count > 0)
	case !c.patterns.fitsReadBack(readBackID{request.Name, query.Verify}, v, resp, effect):
		return effect, fmt.Errorf("%w; if that means a missing effect, set verify.absent", resp.UnfamiliarError())
	}
	return effect, nil
}

// expandReplyInBody replaces each {reply.FIELD} in a body. It escapes the values for JSON, or else for a form.
func expandReplyInBody(body string, fields map[string]string) string {
	escaped := map[string]string{}
	for name, value := range fields {
		escaped[name] = url.QueryEscape(value)
		if quoted := payload.Encode(value); isJSONBody(body) {
			escaped[name] = string(quoted[1 : len(quoted)-1])
		}
	}
	return plan.ExpandReply(body, escaped)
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
	path, _, _ := strings.Cut(u.EscapedPath(), ";jsessionid=")
	path = strings.TrimRight(path, "/")
	id, _ := url.PathUnescape(path[strings.LastIndex(path, "/")+1:]) // EscapedPath is always valid
	if id == "" || len(id) > maxFieldBytes {
		return fields
	}
	completed := map[string]string{idField: id}
	maps.Copy(completed, fields)
	return completed
}

// readBackHeaders returns the headers of a request that its read-back needs too, such as a login or a tenant. It omits
// those that describe the write itself, and asks caches for a fresh response.
func readBackHeaders(written plan.HTTPRequest, v plan.HTTPVerify) map[string]string {
	headers := map[string]string{"Cache-Control": "no-cache"}
	hasSameFormat := v.Body != "" && isJSONBody(v.Body) == isJSONBody(written.Body)

	for name, value := range written.Headers {
		name = http.CanonicalHeaderKey(name)
		isNeeded := !strings.HasPrefix(name, "Content-") && !strings.HasPrefix(name, "If-") &&
			!plan.IsIdempotencyHeader(name)
		switch name {
		case "Content-Type":
			isNeeded = hasSameFormat
		case "Host":
			isNeeded = v.On == ""
		}
		if isNeeded {
			headers[name] = value
		}
	}
	return headers
}

// effectOf interprets the response to a read-back. want is v.Value with its placeholders replaced. An error means that
// the response shows neither the presence nor the absence of the effect.
func effectOf(v plan.HTTPVerify, want string, resp httpclient.Response) (payload.Effect, error) {
	status := fmt.Sprint("HTTP ", resp.Status)
	isGone := resp.Status == http.StatusNotFound || resp.Status == http.StatusGone
	switch found := resp.HasStatus(v.Status); {
	case resp.IsInjected():
		return payload.Effect{}, injectedError(resp.Status)
	case !found && !isGone && resp.Status/100 != 2:
		return payload.Effect{}, errors.New(resp.Describe())
	case !found, isGone && readsBody(v):
		return payload.Effect{Seen: status}, nil
	case !readsBody(v):
		return payload.Effect{Count: 1, Seen: status}, nil
	case resp.Truncated:
		return payload.Effect{}, fmt.Errorf("the body is damaged, or larger than %d MiB", maxKeptBodyBytes>>20)
	}
	return effectInBody(v, want, bytes.TrimSpace(resp.Body))
}

func readsBody(v plan.HTTPVerify) bool { return v.Field != "" || v.Value != "" || v.Count != "" }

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
			seen := describeField(v.Field, field) + ", not " + quoteField(v.Field, want)
			return payload.Effect{Seen: seen, Differs: true}, nil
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
	return path + " = " + quoteField(path, cmp.Or(text, string(payload.Encode(v))))
}

// quoteField quotes the value of a JSON field, unless the field's name shows that it is a secret.
func quoteField(path, text string) string {
	if len(text) <= maxFieldBytes && secret.IsSecretReplyField(path, text) {
		return "a secret"
	}
	return quote(text)
}

// quote quotes the start of a text from a response.
func quote(text string) string {
	text = secret.MaskReply(fmt.Sprintf("%.*s", 20*maxQuotedLength, text)) // Masking a whole page takes long.
	if short := fmt.Sprintf("%.*s", maxQuotedLength, text); short != text {
		text = short + "…"
	}
	return fmt.Sprintf("%q", text)
}
