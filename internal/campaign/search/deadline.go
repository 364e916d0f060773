package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"brownout/internal/quantity"
)

// A search with a time limit has a deadline in wall time: [Options.TimeLimit] plus [Options.Overtime]. The search's
// clock stops while it confirms or shrinks a failure.
//
// With [Options.ContinueAfterFinding], those pauses also move the deadline. Otherwise very long pauses count against
// the time limit, so that a failure in the last run still gets half of [Options.ConfirmTimeout].

// DefaultConfirmTimeout is used if [Options.ConfirmTimeout] is 0.
const DefaultConfirmTimeout = 5 * time.Minute

var (
	// errDeadline means that the time limit and the overtime have both run out.
	errDeadline = errors.New("the search reached its deadline")
	// errStepTimeout means that the time for confirming or shrinking one failure has run out.
	errStepTimeout = errors.New("confirming or shrinking timed out")
)

func (o Options) confirmTimeout() time.Duration {
	return cmp.Or(o.ConfirmTimeout, DefaultConfirmTimeout)
}

// Overtime returns how long a search may continue after its time limit, to finish its runs and to confirm and shrink
// their failures.
func (o Options) Overtime() time.Duration { return o.confirmTimeout() + o.ShrinkTimeout }

// DescribeLimits returns a sentence on how long the search may take.
func (o Options) DescribeLimits() string {
	overtime := quantity.Duration(o.Overtime())
	if o.TimeLimit == 0 {
		return fmt.Sprintf("no time limit; confirming and shrinking may take %s for each failure, plus the runs that "+
			"measure its rate", overtime)
	}
	if o.ContinueAfterFinding {
		return fmt.Sprintf("searching for %s, plus the time to confirm and shrink each new failure",
			quantity.Duration(o.TimeLimit))
	}
	return fmt.Sprintf("searching for %s; confirming and shrinking may take up to %s more",
		quantity.Duration(o.TimeLimit), overtime)
}

// Left returns the time that remains for starting plans or crash points.
func (l *Lab) Left() time.Duration {
	return min(l.TimeLimit-time.Since(l.startedAt), time.Until(l.deadline())-l.confirmTimeout()/2)
}

// deadline returns the time at which a search with a time limit cancels all its runs.
func (l *Lab) deadline() time.Time {
	began := l.progress.startedAt
	if l.ContinueAfterFinding {
		began = l.startedAt
	}
	return began.Add(l.TimeLimit + l.Overtime())
}

// hasTime reports whether the search has neither been interrupted nor reached its deadline.
func (l *Lab) hasTime(ctx context.Context) bool {
	return ctx.Err() == nil && (l.TimeLimit == 0 || time.Now().Before(l.deadline()))
}

// withDeadline returns a context that ends with the cause errDeadline at the search's deadline, as it is now. Without a
// time limit, it ends only with ctx.
func (l *Lab) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if l.TimeLimit == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithDeadlineCause(ctx, l.deadline(), errDeadline)
}

// newUnfinishedRunError returns the error of a search that had to cancel a run at its deadline.
func (l *Lab) newUnfinishedRunError(label string) error {
	return fmt.Errorf("%s had not ended %s after the time limit; raise --for or --confirm", label,
		quantity.Duration(l.Overtime()))
}

func isTimeout(err error) bool { return errors.Is(err, errStepTimeout) || errors.Is(err, errDeadline) }
