package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// An UnansweredRequest is a request that was not traced, and whose socket shows no reply at the end of an [Inspection].
type UnansweredRequest struct {
	Port   uint16 // the server's port
	Age    time.Duration
	Unread bool   // whether the request is still unread in the socket
	Peer   string // address of a peer that has not replied to a call from the server for equally long, or ""
}

// maxUnansweredLines bounds the number of lines about one process's unanswered requests.
const maxUnansweredLines = 4

// reportUnanswered adds the unanswered requests to the diagnosis. They are not reported as a cause, because a long poll
// looks the same.
func (in *Inspection) reportUnanswered(d *run.Diagnosis) {
	var lines []string
	var oldest time.Duration
	n := 0
	for _, p := range in.Processes {
		lines = append(lines, p.unansweredLines()...)
		for _, u := range p.Unanswered {
			oldest = max(oldest, u.Age)
			n++
		}
	}
	if n == 0 {
		return
	}
	b := d.Bottleneck
	if d.Answer == run.AnswerNoSlowdown {
		but := ", but " + noReplyText(n, oldest)
		d.Text += but
		b.Text += but
		b.Evidence = slices.Concat(lines, b.Evidence)
	} else {
		b.Evidence = slices.Concat(b.Evidence, lines)
	}
	d.Missing = append(d.Missing, "what the requests without a reply wait for, because their start was not traced. "+
		"Long polls, blocking pops and one-way messages look the same; if the server has none, look for a held lock "+
		"or a hung peer")
}

// unansweredLines describes the unanswered requests by port and peer, the largest group first.
func (p Process) unansweredLines() (lines []string) {
	var groups []UnansweredRequest
	ages := map[UnansweredRequest][]time.Duration{}
	for _, u := range p.Unanswered {
		group := u
		group.Age = 0
		if ages[group] == nil {
			groups = append(groups, group)
		}
		ages[group] = append(ages[group], u.Age)
	}
	slices.SortStableFunc(groups, func(a, b UnansweredRequest) int { return cmp.Compare(len(ages[b]), len(ages[a])) })
	for _, g := range groups[:min(len(groups), maxUnansweredLines)] {
		line := fmt.Sprintf("%s: on port %d, %s", p.Name, g.Port, noReplyText(len(ages[g]), slices.Max(ages[g])))
		switch {
		case g.Unread:
			line += "; the server has not read the data"
		case g.Peer != "":
			line += "; " + g.Peer + " has not answered the server for as long"
		}
		lines = append(lines, line)
	}
	return lines
}

func noReplyText(n int, oldest time.Duration) string {
	if n == 1 {
		return "1 request has had no reply for " + quantity.Time(int64(oldest))
	}
	return fmt.Sprintf("%d requests have had no reply for up to %s", n, quantity.Time(int64(oldest)))
}
