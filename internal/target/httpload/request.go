package httpload

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/kind"
)

// Placeholders lists the placeholders that a request may contain, for use in messages.
const Placeholders = "{key}, {key.number}, {id} and {value}"

func lazyRegexp(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

var (
	placeholderPattern = lazyRegexp(`\{(?:(?:key|key\.number|id|value)|\{(?:key|key\.number|id|value)\})\}`)
	bracedNamePattern  = lazyRegexp(`\{[\w.]*\}`)
	httpTokenPattern   = lazyRegexp("^[-!#$%&'*+.^_`|~0-9A-Za-z]+$")
	hostPortPattern    = lazyRegexp(`^[-\w.:\[\]]+$`)
	controlCharPattern = lazyRegexp(`[\x00-\x08\x0a-\x1f\x7f]`)
	statusPattern      = lazyRegexp(`^[1-5](\d\d|xx)$`)
)

// Expand replaces the placeholders in text with the values of an operation. {{id}} yields the literal text {id}. Other
// braces are left unchanged.
func Expand(text string, op history.Request) string {
	return placeholderPattern().ReplaceAllStringFunc(text, func(name string) string {
		switch name {
		case "{key}":
			return op.Key
		case "{key.number}":
			return strings.TrimPrefix(op.Key, "k")
		case "{value}":
			return op.Value
		case "{id}":
			return strconv.FormatInt(operationID(op), 10)
		}
		return name[1 : len(name)-1]
	})
}

// operationID returns the ID of an operation's first attempt. It parses op.Value, which consists of "v", the ID of the
// current attempt, and padding.
func operationID(op history.Request) int64 {
	rest := strings.TrimPrefix(op.Value, "v")
	padding := strings.TrimLeft(rest, "0123456789")
	id, _ := strconv.ParseInt(strings.TrimSuffix(rest, padding), 10, 64)
	return id % history.RetryIDStep
}

// isRead reports whether HTTP defines the request's method as free of side effects, and the request has no effect to
// read back.
func isRead(r plan.HTTPRequest) bool {
	isSafe := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return isSafe && r.Verify == nil
}

// unknownPlaceholder returns the first name in braces that is not a placeholder, or "".
func unknownPlaceholder(text string) string {
	return bracedNamePattern().FindString(placeholderPattern().ReplaceAllString(text, "0"))
}

// newRequest builds the HTTP request for an operation. The URL is used only for the request line and the Host header.
func newRequest(r plan.HTTPRequest, host string, op history.Request) (*http.Request, error) {
	body := Expand(r.Body, op)
	req, err := http.NewRequest(r.Method, "http://"+host+Expand(r.Path, op), strings.NewReader(body))
	if e, ok := errors.AsType[*url.Error](err); ok {
		return nil, e.Err
	} else if err != nil {
		return nil, err
	}
	if isJSONBody(body) {
		req.Header.Set("Content-Type", "application/json")
	}
	for name, value := range r.Headers {
		req.Header.Set(name, Expand(value, op))
	}
	req.Host = req.Header.Get("Host")
	req.Close = strings.EqualFold(req.Header.Get("Connection"), "close")
	return req, nil
}

func isJSONBody(body string) bool { return strings.IndexAny(strings.TrimSpace(body), "{[") == 0 }

// Check validates every field of a request except its name. In each returned [kind.SettingError], Setting names a field
// of the request.
func Check(r plan.HTTPRequest) (out []kind.SettingError) {
	addMistake := func(field, hint, format string, a ...any) {
		out = append(out, kind.SettingError{Setting: field, Msg: fmt.Sprintf(format, a...), Hint: hint})
	}
	sample := history.Request{Key: "k0", Value: "v1"}
	if !httpTokenPattern().MatchString(r.Method) || r.Method == http.MethodConnect {
		addMistake("method", "write method: POST", "%q is not a supported method", r.Method)
	}
	_, err := newRequest(plan.HTTPRequest{Path: r.Path}, "node", sample)
	switch unknown := unknownPlaceholder(r.Path); {
	case !strings.HasPrefix(r.Path, "/"):
		addMistake("path", "write path: /items; workload.endpoints and workload.port select the server",
			"the path does not start with /")
	case strings.ContainsAny(r.Path, " #"):
		addMistake("path", "write %20 for a space and %23 for #", "the path has a space or a #")
	case unknown != "":
		addMistake("path", "the placeholders are "+Placeholders, "unknown placeholder %s", unknown)
	case err != nil:
		addMistake("path", "percent-encode special characters, as in %25 for %", "%v", err)
	}
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		field := "headers." + name
		canonical := http.CanonicalHeaderKey(name)
		switch {
		case !httpTokenPattern().MatchString(name):
			addMistake(field, "use letters, digits and -", "invalid header name %q", name)
		case seen[canonical]:
			addMistake(field, "join the values with a comma", "header %s is set twice", canonical)
		case canonical == "Content-Length" || canonical == "Transfer-Encoding":
			addMistake(field, "remove it", "brownout derives %s from the body", canonical)
		case controlCharPattern().MatchString(r.Headers[name]):
			addMistake(field, "write the value on one line", "header %s has a line break or a control character", name)
		case canonical == "Host" && !hostPortPattern().MatchString(Expand(r.Headers[name], sample)):
			addMistake(field, "write Host: shop.example", "header %s is not a host name with an optional port", name)
		}
		seen[canonical] = true
	}
	for _, status := range r.Status {
		if !statusPattern().MatchString(status) {
			addMistake("status", "write status: [2xx, 404]", "%q is not a status code or a class of them", status)
		}
	}
	return out
}
