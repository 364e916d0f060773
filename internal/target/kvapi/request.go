package kvapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"brownout/internal/plan"
)

// Placeholders lists the placeholders that a request may contain, for use in messages.
const Placeholders = "{key}, {value}, {expect} and {version}, each also as in {key.base64}, and {key.number} " +
	"and {version.FIELD}"

const placeholderNames = `(?:(?:key|value|expect|version)(?:\.base64)?|key\.number|version\.[\w.@-]+)`

// placeholderPattern matches a placeholder such as {key}, and the escaped form {{key}}.
var placeholderPattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\{\{` + placeholderNames + `\}\}|\{` + placeholderNames + `\}`)
})

// declaredRequests returns the requests that a scenario has written.
func declaredRequests(api plan.KeyValueAPI) map[stepName]*plan.APIRequest {
	all := map[stepName]*plan.APIRequest{
		stepSetup: api.Setup, stepGet: api.Get, stepPut: api.Put, stepDelete: api.Delete, stepCAS: api.CAS,
		stepCreate: api.Create,
	}
	maps.DeleteFunc(all, func(_ stepName, r *plan.APIRequest) bool { return r == nil })
	return all
}

// requestsWithDefaults returns the requests of an API with their defaults and with the shared headers.
func requestsWithDefaults(api plan.KeyValueAPI) map[stepName]plan.APIRequest {
	all := map[stepName]plan.APIRequest{}
	for name, declared := range declaredRequests(api) {
		r := *declared
		r.Headers = map[string]string{}
		for _, headers := range []map[string]string{api.Headers, declared.Headers} {
			for header, value := range headers {
				r.Headers[http.CanonicalHeaderKey(header)] = value
			}
		}
		r.Method = strings.ToUpper(cmp.Or(r.Method, defaultMethod(name, r)))
		if name.writesValue() && r.Body == "" && !usesPlaceholder(r, "value") {
			r.Body = "{value}"
		}
		if r.VersionField == "" && r.VersionFields == nil {
			r.VersionHeader = cmp.Or(r.VersionHeader, "ETag")
		}
		all[name] = withDefaultStatuses(name, r)
	}
	return all
}

func (n stepName) writesValue() bool { return n == stepPut || n == stepCAS || n == stepCreate }

func defaultMethod(name stepName, r plan.APIRequest) string {
	switch {
	case name == stepGet && r.Body != "":
		return http.MethodPost
	case name == stepGet:
		return http.MethodGet
	case name == stepDelete:
		return http.MethodDelete
	}
	return http.MethodPut
}

// withDefaultStatuses fills the empty lists of statuses with the codes whose meaning HTTP defines. It leaves out the
// codes that the scenario lists elsewhere. 202 Accepted is no success, because it does not say that a write happened.
func withDefaultStatuses(name stepName, r plan.APIRequest) plan.APIRequest {
	if r.Success != nil && r.Success.Status != nil {
		r.Status = r.Success.Status
	}
	if r.AbsentReply != nil {
		r.Absent = []string{}
	}

	listed := slices.Concat(r.Status, r.Absent, r.Conflict, r.Rejected)
	setDefault := func(list *[]string, codes ...string) {
		if *list == nil {
			*list = slices.DeleteFunc(codes, func(code string) bool { return slices.Contains(listed, code) })
		}
	}
	switch name {
	case stepSetup: // 409 and 412 are the usual replies if the database exists.
		setDefault(&r.Status, "2xx", "409", "412")
	case stepGet:
		setDefault(&r.Status, "200")
	default:
		if r.Success != nil && strings.EqualFold(r.Success.Header, "Location") {
			setDefault(&r.Status, "200", "201", "204", "302", "303")
		}
		setDefault(&r.Status, "200", "201", "204")
	}
	if name == stepGet || name == stepDelete || name == stepCAS {
		setDefault(&r.Absent, "404")
	}
	if name == stepCAS || name == stepCreate || usesPlaceholder(r, "version") {
		setDefault(&r.Conflict, "412")
	}
	return r
}

// usesPlaceholder reports whether a request contains the placeholder called name, in any encoding.
func usesPlaceholder(r plan.APIRequest, name string) bool {
	texts := slices.AppendSeq([]string{r.Path, r.Body}, maps.Values(r.Headers))
	return slices.ContainsFunc(texts, func(text string) bool { return containsPlaceholder(text, name) })
}

func containsPlaceholder(text, name string) bool {
	return strings.Contains(text, "{"+name) && slices.ContainsFunc(placeholderPattern().FindAllString(text, -1),
		func(found string) bool { return strings.HasPrefix(found, "{"+name) })
}

// newRequest builds the HTTP request of a step. The URL is used only for the request line and the Host header.
func newRequest(r plan.APIRequest, host string, s step) (*http.Request, error) {
	isJSON := strings.IndexAny(placeholderPattern().ReplaceAllString(strings.TrimSpace(r.Body), "0"), "{[\"") == 0
	escapeBody := unescaped
	switch {
	case strings.HasPrefix(r.Headers["Content-Type"], "application/x-www-form-urlencoded"):
		escapeBody = url.QueryEscape
	case isJSON:
		escapeBody = escapeJSON
	}
	body := strings.NewReader(expand(r.Body, s, escapeBody))
	req, err := http.NewRequest(r.Method, "http://"+host+expand(r.Path, s, escapeURL), body)
	if e, ok := errors.AsType[*url.Error](err); ok {
		return nil, e.Err
	} else if err != nil {
		return nil, err
	}
	if isJSON {
		req.Header.Set("Content-Type", "application/json")
	}
	for name, value := range r.Headers {
		if s.version != "" || !containsPlaceholder(value, "version") { // An absent key has no version to send.
			req.Header.Set(name, expand(value, s, unescaped))
		}
	}
	req.Host = req.Header.Get("Host")
	req.Close = strings.EqualFold(req.Header.Get("Connection"), "close")
	return req, nil
}

// expand replaces the placeholders in text with the escaped values of a step. Other braces are left unchanged.
func expand(text string, s step, escape func(string) string) string {
	return placeholderPattern().ReplaceAllStringFunc(text, func(placeholder string) string {
		name, encoding, _ := strings.Cut(placeholder[1:len(placeholder)-1], ".")
		var value string
		switch name {
		case "key":
			value = s.key
		case "value":
			value = s.value
		case "expect":
			value = s.expect
		case "version":
			value = s.version
		default:
			return placeholder[1 : len(placeholder)-1]
		}
		switch encoding {
		case "":
			return escape(value)
		case "base64":
			value = base64.StdEncoding.EncodeToString([]byte(value))
		default:
			value = partOf(name, value, encoding)
		}
		return escape(value)
	})
}

// partOf returns the value of {key.number} or {version.FIELD}; see [versionInBody].
func partOf(name, value, part string) string {
	if name == "key" {
		return keyNumber(value)
	}
	fields, _ := url.ParseQuery(value) // This package has encoded it.
	return fields.Get(part)
}

// keyNumber returns the number of a key such as k17. The keys that calibration writes, such as cal17, get numbers that
// the load does not use.
func keyNumber(key string) string {
	if digits, ok := strings.CutPrefix(key, "cal"); ok {
		return "1" + strings.Repeat("0", max(0, 9-len(digits))) + digits
	}
	return strings.TrimPrefix(key, "k")
}

func unescaped(text string) string { return text }

// escapeURL escapes text for both the path and the query of a URL.
func escapeURL(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

// escapeJSON escapes text for the inside of a JSON string.
func escapeJSON(text string) string {
	quoted, _ := json.Marshal(text) // A string cannot fail to encode.
	return string(quoted[1 : len(quoted)-1])
}
