package main

import (
	"slices"
	"strings"
)

// These are the fields of the shop's request, in addition to its path and body.
const (
	byRef          = `verify: {path: "/orders/{id}"}`
	byItem         = `verify: {path: "/orders/{id}", field: item, value: "{key.number}"}`
	byCount        = `verify: {path: "/orders/{id}", count: payments}`
	byReceipt      = `verify: {path: "/receipts/{reply.receipt}"}`
	byWrongPath    = `verify: {path: "/order/{id}"}`
	byCountWithKey = byCount + `, headers: {Idempotency-Key: "{id}"}`
	// byRefSoon shortens the wait for lost orders.
	byRefSoon = `verify: {path: "/orders/{id}", within: 10s}`
)

var withRetries = []string{"workload.retries=2"}

// shopVariants returns the test cases for an HTTP load. Each broken shop is followed by its correct twin.
func shopVariants() []storeVariant {
	rows := []struct {
		fields string
		storeVariant
	}{
		{byRef, storeVariant{switches: "no-fsync", fault: powerLossFault, verdict: "violation", reason: "lost"}},
		{byRef, storeVariant{fault: powerLossFault, verdict: "pass"}},

		{byRefSoon, storeVariant{switches: "forgets-all", fault: killFault, verdict: "violation", reason: "lost"}},
		{byRef, storeVariant{switches: "slow-restart", fault: killFault, verdict: "pass"}},

		{byReceipt, storeVariant{
			switches: "forgets-all", fault: killFault, verdict: "violation", reason: "was given to",
		}},
		{byReceipt, storeVariant{switches: "late-replies", fault: killFault, verdict: "pass"}},

		{byRefSoon, storeVariant{switches: "swallows-errors", fault: delayFault, verdict: "violation", reason: "lost"}},
		{byRef, storeVariant{switches: "sheds-load limits-reads", fault: delayFault, verdict: "pass"}},

		{byRefSoon, storeVariant{switches: "drops-with-200", fault: delayFault, verdict: "violation", reason: "lost"}},
		{byRef, storeVariant{switches: "refuses-with-200", fault: delayFault, verdict: "pass"}},

		{byRef, storeVariant{switches: "drops-with-other-200", fault: delayFault, verdict: "inconclusive", reason: "not found"}},
		{byRef, storeVariant{switches: "pays-with-other-200", fault: delayFault, verdict: "pass"}},

		{byCount, storeVariant{
			switches: "pays-twice-and-declines", fault: delayFault, verdict: "violation", reason: "count of 2",
		}},
		{byCount, storeVariant{switches: "declines", fault: delayFault, verdict: "pass"}},

		{byRefSoon, storeVariant{
			switches: "queues-in-memory", fault: killFault, verdict: "violation", reason: "HTTP 202",
		}},
		{byRef, storeVariant{switches: "lags", fault: killFault, verdict: "pass"}},

		{byItem, storeVariant{switches: "mixes-up-items", fault: delayFault, verdict: "violation", reason: "item ="}},
		{byItem, storeVariant{switches: "has-examples", fault: delayFault, verdict: "pass"}},

		{byCount, storeVariant{
			switches: "pays-twice", fault: delayFault, verdict: "violation", reason: "count of 2", runByDefault: true,
		}},
		{byCount, storeVariant{switches: "has-examples", fault: killFault, verdict: "pass"}},

		{byCount, storeVariant{
			switches: "pays-twice-and-fails", fault: delayFault, verdict: "violation", reason: "count of 2",
		}},
		{byCount, storeVariant{switches: "late-replies", fault: killFault, overrides: withRetries, verdict: "pass"}},

		{byCountWithKey, storeVariant{
			switches: "late-replies ignores-idempotency-key", fault: delayFault, overrides: withRetries,
			verdict: "violation", reason: "with one idempotency key",
		}},
		{byCountWithKey, storeVariant{
			switches: "late-replies", fault: killFault, overrides: withRetries, verdict: "pass",
		}},

		{byRef, storeVariant{switches: "reads-fail", fault: delayFault, verdict: "inconclusive", reason: "HTTP 500"}},
		{byRef, storeVariant{
			switches: "finds-anything", fault: delayFault, verdict: "inconclusive", reason: "never sent",
		}},
		{byWrongPath, storeVariant{fault: delayFault, verdict: "inconclusive", reason: "no test write was found"}},
	}
	var all []storeVariant
	for _, row := range rows {
		row.overrides = slices.Concat(row.overrides, []string{
			strings.TrimSpace("target.command=./brokenstore shop {ip}:7000 {data} " + row.switches),
			"workload.timeout=500ms",
			`workload.requests=[{name: order, path: /orders, body: '{"ref": {id}, "item": {key.number}}', ` +
				row.fields + "}]",
		})
		all = append(all, row.storeVariant)
	}
	return all
}
