package httpload

import (
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"sync"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
	"brownout/internal/target/httpclient"
	"brownout/internal/workload"
)

// patterns holds what the application's responses looked like before the faults. All clients of a load share it. Its
// methods accept every response if it is nil.
//
// A request with read-backs gets its pattern from the test writes that were found. Other requests have no test write,
// so their replies in the baseline are the pattern.
type patterns struct {
	inBaseline func() bool

	mu              sync.Mutex
	replies         map[string]httpclient.Pattern // by the request's name
	testReplies     map[int64]httpclient.Form     // by the ID of a test write that has not been found yet
	foundWrites     map[int64]bool                // the IDs of the other test writes
	replays         map[string]httpclient.Pattern // the replies to repeated test writes, by the request's name
	present, absent map[readBackID]httpclient.Pattern
}

// A readBackID identifies an entry of a request's verify.
type readBackID struct {
	request string
	verify  int
}

func patternsOf(shared *workload.SharedState) *patterns {
	if shared == nil {
		return nil
	}

	p, _ := shared.ByProtocol.LoadOrStore(Protocol, &patterns{
		inBaseline:  shared.InBaseline,
		replies:     map[string]httpclient.Pattern{},
		testReplies: map[int64]httpclient.Form{},
		foundWrites: map[int64]bool{},
		replays:     map[string]httpclient.Pattern{},
		present:     map[readBackID]httpclient.Pattern{},
		absent:      map[readBackID]httpclient.Pattern{},
	})
	return p.(*patterns)
}

// checkReply returns an error if a reply with an accepted status has another form than the request's pattern. For
// wording, see [payload.HTTPReply.Wording].
func (p *patterns) checkReply(
	r plan.HTTPRequest, op history.Request, resp httpclient.Response,
) (wording uint32, err error) {
	if p == nil {
		return 0, nil
	}
	form := resp.Form(detailOf(r))

	p.mu.Lock()
	defer p.mu.Unlock()
	pattern := p.replies[r.Name]
	isListedAlternative := slices.Contains(r.Status, strconv.Itoa(resp.Status)) && !pattern.HasStatus(resp.Status)
	isReplay := !form.HasErrors && p.replays[r.Name].FitsExactly(form)
	isRareError := form.HasErrors && pattern.IsRare(form) // A baseline may have a few errors too.

	switch {
	case op.Data == payload.TestWrite && p.foundWrites[operationID(op)]:
		p.replays[r.Name] = p.replays[r.Name].With(form)
	case op.Data == payload.TestWrite:
		p.testReplies[operationID(op)] = form
	case r.Verify == nil && p.inBaseline():
		p.replies[r.Name] = pattern.With(form)
	case isListedAlternative, isReplay:
		return 0, nil
	case !pattern.Fits(form), isRareError:
		return 0, resp.UnfamiliarError()
	case r.Verify != nil: // The checksum of no deviations is 0.
		return crc32.ChecksumIEEE([]byte(strings.Join(pattern.Deviations(form), "\n"))), nil
	}
	return 0, nil
}

// detailOf returns how much of a request's replies stays the same. A POST without a read-back may be a query.
func detailOf(r plan.HTTPRequest) httpclient.Detail {
	switch {
	case isRead(r):
		return httpclient.Outline
	case r.Verify == nil:
		return httpclient.TopLevel
	}
	return httpclient.AllLevels
}

// learn adds a read-back of the preflight to the patterns.
func (p *patterns) learn(request string, query payload.ReadBack, resp httpclient.Response, isPresent bool) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	id := readBackID{request, query.Verify}
	if query.Control {
		p.absent[id] = p.absent[id].With(resp.Form(httpclient.AllLevels))
	} else if isPresent {
		p.present[id] = p.present[id].With(resp.Form(httpclient.TopLevel))
	}

	if reply, ok := p.testReplies[query.Of]; ok && isPresent {
		p.replies[request] = p.replies[request].With(reply)
		p.foundWrites[query.Of] = true
		delete(p.testReplies, query.Of)
	}
}

// ofReadBack returns what the preflight's responses to a read-back looked like.
func (p *patterns) ofReadBack(id readBackID) (present, absent httpclient.Pattern) {
	if p == nil {
		return nil, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.present[id], p.absent[id]
}

// fitsReadBack reports whether a response that seems to show an effect, or its absence, can be trusted.
func (p *patterns) fitsReadBack(id readBackID, v plan.HTTPVerify, resp httpclient.Response, seen payload.Effect) bool {
	present, absent := p.ofReadBack(id)
	if seen.Count > 0 { // A status alone may be that of a login page.
		return readsBody(v) || present.FitsPartly(resp.Form(httpclient.TopLevel))
	}

	// With the status 200, only its words tell the error "not found" from the error "unavailable".
	form := resp.Form(httpclient.AllLevels)
	namesValue := (v.Absent != nil && v.Absent.Value != "") || (seen.Differs && v.Field != "" && v.Value != "")
	if form.HasErrors && resp.Status/100 == 2 {
		return namesValue || absent.FitsExactly(form)
	}

	// A record that exists may still lack the effect.
	return v.Absent != nil || absent.Fits(form) || present.FitsPartly(form)
}
