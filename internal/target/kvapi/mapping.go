package kvapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/httpclient"
	"brownout/internal/target/jsonfield"
	"brownout/internal/workload"
)

// A mapping is the dialect that a scenario describes.
type mapping struct {
	sender
	requests map[stepName]plan.APIRequest // with defaults
	hosts    map[string]string            // the default Host header, by address
}

func newMapping(api plan.KeyValueAPI, via sender, endpoints []workload.Endpoint) *mapping {
	m := &mapping{sender: via, requests: requestsWithDefaults(api), hosts: map[string]string{}}
	for _, e := range endpoints {
		_, port, _ := net.SplitHostPort(e.Addr)
		m.hosts[e.Addr] = net.JoinHostPort(e.Node, port)
	}
	return m
}

func (m *mapping) needsVersion(name stepName) bool {
	return usesPlaceholder(m.requests[name], "version")
}

func (m *mapping) send(ctx context.Context, to destination, s step) result {
	planned := m.requests[s.name]
	req, err := newRequest(planned, cmp.Or(m.hosts[to.addr], to.addr), s)
	if err != nil {
		return result{class: classRejected, err: err}
	}
	m.access.Authorize(req)
	r := m.exchange(ctx, to, req, func(resp httpclient.Response) result { return classify(planned, s, resp) })
	if r.class != classOK && r.err == nil {
		r.err = fmt.Errorf("%s: %s", s.name, r.Describe())
	}
	return r
}

func (m *mapping) needsSetup(s step, r result) bool {
	_, hasSetup := m.requests[stepSetup]
	return hasSetup && r.Status == http.StatusNotFound && (s.name == stepPut || s.name == stepCreate)
}

// prepare sends the setup request, if there is one.
func (m *mapping) prepare(ctx context.Context, to destination) error {
	if _, ok := m.requests[stepSetup]; !ok {
		return nil
	}
	r := m.send(ctx, to, step{name: stepSetup})
	switch {
	case r.class == classOK:
		return nil
	case r.Status == http.StatusUnauthorized:
		return m.access.LoginRefused(to.addr, r.err.Error())
	case r.Status != 0 && r.Status < http.StatusInternalServerError:
		return &SetupError{
			What:   "the request client.http." + r.err.Error(),
			Remedy: "correct the request, or add this status to its status",
		}
	}
	return r.err
}

// classify interprets a response by the rules of its request. A listed code takes precedence over a listed class, such
// as 4xx.
func classify(planned plan.APIRequest, s step, resp httpclient.Response) result {
	if planned.RejectedReply != nil && resp.Matches(*planned.RejectedReply, s.expand) {
		return result{class: classRejected}
	}
	if planned.AbsentReply != nil && resp.Matches(*planned.AbsentReply, s.expand) {
		return result{class: classAbsent}
	}

	code := strconv.Itoa(resp.Status)
	for _, listed := range []string{code, code[:1] + "xx"} {
		switch {
		case slices.Contains(planned.Status, listed) && s.name == stepGet:
			return decodeRead(planned, s, resp)
		case slices.Contains(planned.Status, listed):
			return decodeWrite(planned, s, resp)
		case slices.Contains(planned.Absent, listed):
			return result{class: classAbsent}
		case slices.Contains(planned.Conflict, listed):
			return result{class: classConflict}
		case slices.Contains(planned.Rejected, listed):
			return result{class: classRejected}
		}
	}
	return result{}
}

// decodeWrite classifies the response to a write whose status means success.
func decodeWrite(planned plan.APIRequest, s step, resp httpclient.Response) result {
	if planned.Success != nil && !resp.Matches(*planned.Success, s.expand) {
		err := fmt.Errorf("the reply to %s does not match success (%s)", s.name, resp.Describe())
		return result{class: classUnconfirmed, err: err}
	}
	if planned.Applied == "" {
		return result{class: classOK}
	}
	doc, err := jsonfield.Parse(resp.Body)
	if err != nil {
		return unreadable(s, resp, "is not JSON")
	}
	switch applied, ok := doc.Text(s.expand(planned.Applied)); {
	case !ok: // JSON that is generated from protobuf omits a field that is false.
		err := fmt.Errorf("the reply to %s has no field %s", s.name, planned.Applied)
		return result{class: classUnconfirmed, err: err}
	case applied == "true":
		return result{class: classOK}
	case applied == "false":
		return result{class: classConflict}
	}
	return unreadable(s, resp, "has neither true nor false in the field "+planned.Applied)
}

// decodeRead extracts the value and the version from the response to a get whose status means success.
func decodeRead(planned plan.APIRequest, s step, resp httpclient.Response) result {
	r := result{class: classOK, version: resp.Header.Get(planned.VersionHeader)}
	// Many handlers print the value as a line. No value of a load ends with a line break.
	r.value = strings.TrimSuffix(strings.TrimSuffix(string(resp.Body), "\n"), "\r")

	var doc jsonfield.Document
	if planned.Field+planned.Found+planned.VersionField != "" || planned.VersionFields != nil {
		var err error
		if doc, err = jsonfield.Parse(resp.Body); err != nil {
			return unreadable(s, resp, "is not JSON")
		}
	}
	hasValue := false
	if planned.Field != "" {
		r.value, hasValue = doc.Text(s.expand(planned.Field))
	}
	switch isAbsent := planned.Found != "" && doc.IsEmpty(s.expand(planned.Found)); {
	case isAbsent && hasValue && r.value != "": // The scenario may have misspelled the field.
		return unreadable(s, resp, "has a value, but lacks the field "+planned.Found)
	case isAbsent:
		return result{class: classAbsent, err: errors.New("the key is absent")}
	case planned.Field != "" && !hasValue:
		return unreadable(s, resp, "has no field "+planned.Field)
	}
	if planned.Base64 {
		// A value that cannot be decoded is corrupt, since the preflight has tested the encoding.
		if value, err := base64.StdEncoding.DecodeString(r.value); err == nil {
			r.value = string(value)
		} else {
			r.value = "not base64: " + r.value
		}
	}

	if planned.VersionHeader == "" {
		r.version = versionInBody(planned, s, doc)
	}
	if s.wantsVersion && r.version == "" {
		where := cmp.Or(planned.VersionHeader, planned.VersionField, strings.Join(planned.VersionFields, " and "))
		return unreadable(s, resp, "has no version in "+where)
	}
	return r
}

// versionInBody returns the version in the reply to a get, or "" if a part is missing. A version with several fields is
// encoded like the query of a URL.
func versionInBody(planned plan.APIRequest, s step, doc jsonfield.Document) string {
	if planned.VersionField != "" {
		version, _ := doc.Text(s.expand(planned.VersionField))
		return version
	}

	parts := url.Values{}
	for _, field := range planned.VersionFields {
		part, ok := doc.Text(field)
		if !ok {
			return ""
		}
		parts.Set(field, part)
	}
	return parts.Encode()
}

// unreadable returns the result for a response that does not fit the scenario's description. The description may be
// wrong, so such a response is no evidence against the store.
func unreadable(s step, resp httpclient.Response, what string) result {
	return result{err: fmt.Errorf("%w: the reply to %s %s (%s)", history.ErrUnreadable, s.name, what, resp.Describe())}
}
