package judge

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/readback"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// httpWarnings returns what the checks of an HTTP client have noticed, or could not see.
func (j *judgement) httpWarnings() []string {
	warnings := []string{j.rec.history.unfamiliarReplies.warning()}
	if c, ok := j.rec.checker.(*readback.Checker); ok {
		warnings = append(warnings, c.DescribeMissingCopies())
		if j.res.Durability.Verdict == verdictOK {
			warnings = append(warnings, j.rec.indirectReadWarning(c.WasReadFrom))
		}
	}
	return slices.DeleteFunc(warnings, func(text string) bool { return text == "" })
}

// unfamiliarReplies counts the operations that ended with [history.ErrUnfamiliarReply].
type unfamiliarReplies struct {
	count int
	first string

	doubtfulWrite string // the error of the first write that may have been acknowledged
}

func (u *unfamiliarReplies) add(o *history.Op) {
	if !o.HasUnfamiliarReply() {
		return
	}
	if u.doubtfulWrite == "" && o.MayBeAcknowledged() {
		u.doubtfulWrite = strings.Clone(o.Error)
	}
	u.count++
	if u.count == 1 {
		u.first = fmt.Sprintf("%s at %s got a %s", o.Kind, quantity.TimeOffset(o.Return), o.Error)
	}
}

func (u *unfamiliarReplies) warning() string {
	if u.count == 0 {
		return ""
	}
	return oneLine(fmt.Sprintf("%s (%s, counted as errors); if that is a normal reply, describe it in success or absent",
		u.first, quantity.Plural(u.count, "request")))
}

// indirectReadWarning warns if the read-backs reached a group of replicas only through other nodes. Those may answer from
// memory after a replica has crashed, and they show only one replica's count.
func (rec *record) indirectReadWarning(wasReadFrom func(node string) bool) string {
	var readers, survivors []string
	isRead := map[string]bool{} // by group
	for _, n := range rec.nodes {
		if !wasReadFrom(n.Name) {
			continue
		}
		isRead[n.Group] = true
		readers = append(readers, n.Name)
		if !rec.exitedUnderLoad(n.Name) {
			survivors = append(survivors, n.Name)
		}
	}

	warning := ""
	sizes := map[string]int{}
	for _, n := range rec.nodes.Replicas() {
		if isRead[n.Group] {
			continue
		}
		if survivors != nil && rec.exitedUnderLoad(n.Name) {
			return fmt.Sprintf("the read-backs went only through %s, which outlived the crash of %s and may hide a "+
				"loss; set verify.on: %s if that serves HTTP, or restart %[1]s too",
				strings.Join(survivors, " and "), n.Name, n.Group)
		}

		sizes[n.Group]++
		if sizes[n.Group] > 1 && rec.plan.Load.HTTP.CountsEffects() {
			warning = fmt.Sprintf("duplicates were counted through %s, not on each replica of %s; set verify.on: %[2]s "+
				"if those serve HTTP", strings.Join(readers, " and "), n.Group)
		}
	}
	return warning
}

func (rec *record) exitedUnderLoad(node string) bool {
	load := run.Span{End: rec.loadEnd()}
	return slices.ContainsFunc(rec.events, func(e run.Event) bool {
		return e.Type == run.NodeExited && e.Node == node && e.T > 0 && load.Contains(e.T)
	})
}
