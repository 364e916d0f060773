package kvapi

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/target/httpclient"
	"brownout/internal/workload"
)

// A reply may have this much metadata, and this many bytes for each byte of a value, which it may encode or repeat.
const (
	maxMetadataBytes  = 256 << 10
	maxValueExpansion = 4
)

// A Profile is what the clients need to know from [Prepare].
type Profile struct {
	MaxValueSize int `json:"max_value_bytes"`
	// Patterns has the form of the preflight's replies, by [replyKind].
	Patterns map[string]httpclient.Pattern `json:"patterns,omitempty"`

	// WrittenKey has a value, and clients may overwrite it to test a node. It is "" if the preflight wrote nothing.
	WrittenKey string `json:"written_key,omitempty"`
	// SwappedKey had OutdatedVersion before the preflight replaced its value.
	SwappedKey      string `json:"swapped_key,omitempty"`
	OutdatedVersion string `json:"outdated_version,omitempty"`
}

func newProfile(load plan.Load) *Profile {
	p := &Profile{MaxValueSize: load.ValueSize, Patterns: map[string]httpclient.Pattern{}}
	for _, e := range load.Entries {
		p.MaxValueSize = max(p.MaxValueSize, e.ValueSize)
	}
	return p
}

// AddTo returns client options that include the profile. p may be nil.
func (p *Profile) AddTo(options map[string]string) map[string]string {
	if p == nil {
		return options
	}

	text, _ := json.Marshal(p) // Marshaling plain data cannot fail.
	options = maps.Clone(options)
	options[optionProfile] = string(text)
	return options
}

// AddToDirectRoute is like AddTo, for the route around a proxy. The replies there may have other forms.
func (p *Profile) AddToDirectRoute(route *workload.Route) *workload.Route {
	if p == nil || route == nil {
		return route
	}

	direct := *route
	direct.Options = (&Profile{MaxValueSize: p.MaxValueSize, WrittenKey: p.WrittenKey}).AddTo(route.Options)
	return &direct
}

func (p *Profile) maxBody() int64 { return maxMetadataBytes + maxValueExpansion*int64(p.MaxValueSize) }

// replyKind names the replies that share a pattern.
func replyKind(s step, r result) string { return fmt.Sprint(s.name, "/", r.class) }

func formOf(s step, r result) httpclient.Form {
	switch {
	case s.name != stepGet:
		return r.Form(httpclient.AllLevels)
	case r.class == classAbsent:
		return r.Form(httpclient.TopLevel)
	}
	return r.Form(httpclient.Outline)
}

// needsPattern reports whether the scenario leaves open what a reply of this kind looks like. A description by a
// missing field does, because an error lacks that field too. For S3, the pattern tells success from a proxy's page.
func (c *caller) needsPattern(s step, r result) bool {
	if c.api.HTTP == nil {
		return r.class == classOK
	}

	declared := declaredRequests(*c.api.HTTP)[s.name]
	switch {
	case r.class == classOK:
		return declared.Success == nil && declared.Applied == ""
	case r.class == classUnconfirmed:
		return declared.Success != nil
	case r.class != classAbsent || s.name != stepGet:
		return false
	case declared.AbsentReply != nil:
		return declared.AbsentReply.Empty && declared.AbsentReply.Status == nil
	}
	return declared.Absent == nil
}

// isFamiliar reports whether a reply is like those that had the same meaning in the preflight.
func (c *caller) isFamiliar(ctx context.Context, to destination, s step, r result) bool {
	isUnlistedSuccess := s.name == stepGet && r.class == classUnknown && r.Status/100 == 2
	if isUnlistedSuccess || errors.Is(r.err, history.ErrUnreadable) {
		return c.profile.WrittenKey == "" // The preflight could read the replies.
	}

	pattern := c.profile.Patterns[replyKind(s, r)]
	if s.name == stepDelete && len(pattern) == 0 && r.class == classOK && len(r.Body) > 0 && c.needsPattern(s, r) {
		// Only canaries are deleted, so the preflight has not seen this reply. It may be a refusal.
		return c.meansSuccess(ctx, to, s, formOf(s, r))
	}

	// A corrupt value is left to the checks, whatever it looks like.
	isValue := r.value != "" && (startsLikeValue(r.value) || len(r.value) == c.profile.MaxValueSize)
	if len(pattern) == 0 || (s.name == stepGet && isValue) {
		return true
	}

	form := formOf(s, r)
	switch {
	case !pattern.Fits(form):
		return false
	case s.name == stepGet || len(pattern.Deviations(form)) == 0:
		return true
	}
	return r.class == classOK && c.meansSuccess(ctx, to, s, form)
}

// meansSuccess decides by a read whether other words in the reply to a write still acknowledge it.
func (c *caller) meansSuccess(ctx context.Context, to destination, s step, form httpclient.Form) bool {
	wording := fmt.Sprintf("%s %x", s.name, sha256.Sum256(fmt.Append(nil, form)))
	if c.seen.hasWording(wording) {
		return true
	}

	isApplied := c.send(ctx, to, step{name: stepGet, key: s.key}).holds(s.value)
	isHealthy := c.shared == nil || c.shared.InBaseline() // Under a fault, a write may take effect and be refused.
	if isApplied && isHealthy && s.name != stepDelete {   // The key may have been absent before the delete.
		c.seen.addWording(wording)
	}
	return isApplied
}
