package invariant

import (
	"fmt"
	"math"
	"slices"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
)

// A BankOp is a read of all accounts, or a transfer between two of them.
type BankOp struct {
	Op
	// Read is set for a read, and clear for a transfer.
	Read     bool
	Accounts []Account // the balances that a read returned
}

// An Account is a balance as a read returned it.
type Account struct {
	Name    string
	Balance int64
	Missing bool // set if the read returned null for this account
}

// BankOptions supply facts about the workload that a history does not record.
type BankOptions struct {
	// Total is the expected sum of all balances. If it is nil, the most common sum among the reads before the first
	// transfer is used, or among all reads if none came that early.
	Total    *int64
	Negative bool // set if transfers may overdraw an account
}

// Bank checks that each read has the same total, and no negative or missing balance.
func Bank(ops []BankOp, opt BankOptions) checker.Finding {
	var reads []BankOp
	var unread unreadWriteTracker
	firstTransfer := Op{Call: math.MaxInt64}
	firstCommit := int64(math.MaxInt64) // the call time of the first acknowledged transfer
	for _, op := range ops {
		unread.add(op.Op, op.Read)
		if op.Read && op.succeeded() {
			reads = append(reads, op)
		} else if op.succeeded() {
			firstCommit = min(firstCommit, op.Call)
		}
		if !op.Read && op.Call < firstTransfer.Call {
			firstTransfer = op.Op
		}
	}
	total := inferInitialTotal(reads, firstTransfer)
	if opt.Total != nil {
		total = *opt.Total
	}
	var found anomaly.Set
	evidence := 0
	for _, r := range reads {
		// Changed balances prove that a transfer committed, even if the history lacks its outcome.
		if len(r.Accounts) > 0 && (r.Return > firstCommit || !sameBalances(r, reads[0])) {
			evidence++
		}
		for _, a := range r.Accounts {
			if a.Missing {
				found.Add("missing balance", r.explainFunc("", "a read found no balance in account %s", a.Name))
			} else if a.Balance < 0 && !opt.Negative {
				found.Add("negative balance", r.explainFunc("", "a read found %d in account %s", a.Balance, a.Name))
			}
		}
		if r.totalBalance() != total {
			found.Add("wrong total", r.explainFunc("", "a read found a total of %d instead of %d",
				r.totalBalance(), total))
		}
	}
	check := anomaly.Check{
		Name: "bank", Main: true, N: evidence, Unit: "reads",
		PassedReason: fmt.Sprintf("%d reads found the total of %d, with %d transfers", evidence, total,
			len(unread.ackedWrites)),
	}
	if n := unread.count(); n > 0 {
		check.PassedReason += "; " + describeUnread(n, len(unread.ackedWrites), "transfers")
	}

	switch {
	case !slices.ContainsFunc(reads, func(r BankOp) bool { return len(r.Accounts) > 0 }):
		check.Missing = "no read returned an account"
	case evidence == 0:
		check.Missing = "no read followed an acknowledged transfer"
	case len(reads) == 1 && opt.Total == nil:
		check.UndecidedReason = "the history has only one read, and the initial total is unknown"
	default:
		check.UndecidedReason = unread.undecidedReason("transfers", maxUnreadWriteFraction)
	}
	return found.Finding(check)
}

// inferInitialTotal returns the most common total among the reads. It prefers the reads before the first transfer,
// because after an early lost update most reads are wrong.
func inferInitialTotal(reads []BankOp, firstTransfer Op) (total int64) {
	early := func(r BankOp) bool { return r.acknowledgedBefore(firstTransfer) && len(r.Accounts) > 0 }
	anyEarly := slices.ContainsFunc(reads, early)
	votes := map[int64]int{}
	for _, r := range reads {
		if anyEarly && !early(r) {
			continue
		}
		sum := r.totalBalance()
		votes[sum]++
		if votes[sum] > votes[total] {
			total = sum
		}
	}
	return total
}

func (op BankOp) totalBalance() (sum int64) {
	for _, a := range op.Accounts {
		sum += a.Balance
	}
	return sum
}

func sameBalances(a, b BankOp) bool {
	differs := func(x Account) bool { return !slices.Contains(b.Accounts, x) }
	return !slices.ContainsFunc(a.Accounts, differs)
}
