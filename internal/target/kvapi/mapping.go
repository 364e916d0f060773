package kvapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/jsonfield"
	"brownout/internal/workload"
)

// A mapping is the dialect that a scenario describes.
type mapping struct {
	transport *transport
	requests  map[stepName]plan.APIRequest // with defaults
	hosts     map[string]string            // the default Host header, by address
}

func newMapping(api plan.KeyValueAPI, t *transport, endpoints []workload.Endpoint) *mapping {
	m := &mapping{transport: t, requests: requestsWithDefaults(api), hosts: map[string]string{}}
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
	m.transport.access.Authorize(req)
	resp, failed := m.transport.exchange(ctx, to, req)
	if resp == nil {
		return failed
	}
	r := classify(planned, s, resp)
	r.status = resp.status
	if r.class != classOK && r.err == nil {
		r.err = fmt.Errorf("%s: %s", s.name, resp.describe())
	}
	return r
}

// prepare sends the setup request, if there is one.
func (m *mapping) prepare(ctx context.Context, to destination, _ bool) error {
	if _, ok := m.requests[stepSetup]; !ok {
		return nil
	}
	r := m.send(ctx, to, step{name: stepSetup})
	switch {
	case r.class == classOK:
		return nil
	case r.status == http.StatusUnauthorized:
		return m.transport.access.LoginRefused(to.addr, r.err.Error())
	case r.status != 0 && r.status < http.StatusInternalServerError:
		return &SetupError{
			What:   "the request client.http." + r.err.Error(),
			Remedy: "correct the request, or add this status to its status",
		}
	}
	return r.err
}

// classify interprets a response by the rules of its request. A listed code takes precedence over a listed class, such
// as 4xx.
func classify(planned plan.APIRequest, s step, resp *response) result {
	code := strconv.Itoa(resp.status)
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
func decodeWrite(planned plan.APIRequest, s step, resp *response) result {
	if planned.Applied == "" {
		return result{class: classOK}
	}
	doc, err := jsonfield.Parse(resp.body)
	if err != nil {
		return unreadable(s, resp, "is not JSON")
	}
	switch applied, ok := doc.Text(planned.Applied); {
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
func decodeRead(planned plan.APIRequest, s step, resp *response) result {
	r := result{class: classOK, value: string(resp.body), version: resp.header.Get(planned.VersionHeader)}
	var doc jsonfield.Document
	if planned.Field+planned.Found+planned.VersionField != "" {
		var err error
		if doc, err = jsonfield.Parse(resp.body); err != nil {
			return unreadable(s, resp, "is not JSON")
		}
	}
	hasValue := false
	if planned.Field != "" {
		r.value, hasValue = doc.Text(planned.Field)
	}
	switch isAbsent := planned.Found != "" && doc.IsEmpty(planned.Found); {
	case isAbsent && hasValue && r.value != "": // The scenario may have misspelled the field.
		return unreadable(s, resp, "has a value, but lacks the field "+planned.Found)
	case isAbsent:
		return result{class: classAbsent, err: errors.New("the key is absent")}
	case planned.Field != "" && !hasValue:
		return unreadable(s, resp, "has no field "+planned.Field)
	}
	if planned.Base64 {
		value, err := base64.StdEncoding.DecodeString(r.value)
		if err != nil {
			return unreadable(s, resp, "has a value that is not base64")
		}
		r.value = string(value)
	}
	if planned.VersionField != "" {
		r.version, _ = doc.Text(planned.VersionField)
	}
	if s.wantsVersion && r.version == "" {
		return unreadable(s, resp, "has no version in "+cmp.Or(planned.VersionField, planned.VersionHeader))
	}
	return r
}

// unreadable returns the result for a response that does not fit the scenario's description. The description may be
// wrong, so such a response is no evidence against the store.
func unreadable(s step, resp *response, what string) result {
	return result{err: fmt.Errorf("%w: the reply to %s %s (%s)", history.ErrUnreadable, s.name, what, resp.describe())}
}
