package main

import (
	"maps"
	"slices"
)

// objectClients holds the value of target.client for each client that can load the object store.
var objectClients = map[string]string{
	"s3": "{s3: {bucket: test}}",
	"http": `{http: {setup: /test, get: "/test/{key}", put: "/test/{key}", delete: "/test/{key}", ` +
		`cas: {path: "/test/{key}", headers: {If-Match: "{version}"}}, ` +
		`create: {path: "/test/{key}", headers: {If-None-Match: "*"}}}}`,
}

var withoutCAS = []string{"workload.mix={get: 50%, put: 40%, delete: 10%}"}

// objectVariants lists the test cases of the object store, for one client or for both.
var objectVariants = map[string][]storeVariant{
	"both": {
		{switches: "no-fsync", fault: powerLossFault, verdict: "violation", reason: "lost"},
		{switches: "forgets-tail", fault: killFault, verdict: "violation", reason: "lost"},
		{switches: "forgets-all", fault: killFault, verdict: "violation", reason: "lost"}, // also loses the bucket
		{switches: "stale-reads", fault: delayFault, overrides: withoutCAS, verdict: "violation", reason: "stale|lost"},
		{switches: "hides-objects", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "truncates", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "keeps-deleted", fault: delayFault, verdict: "violation", reason: "not linearizable|lost"},
		{switches: "ignores-conditions", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "racy-cas", fault: delayFault, verdict: "violation", reason: "not linearizable"},
		{switches: "applies-refused", fault: delayFault, verdict: "violation", reason: "not linearizable"},

		{switches: "closes-idle", fault: powerLossFault, verdict: "pass"},
		{switches: "slow-restart", fault: killFault, verdict: "pass"},
		{switches: "fails-after-commit resets-after-commit", fault: killFault, verdict: "pass"},
		{switches: "false-conflicts", fault: powerLossFault, verdict: "pass"},
		{switches: "stale-reads", fault: powerLossFault, overrides: allowStaleReads, verdict: "pass"},
		{switches: "closes-idle", fault: "for: 2s, http.error: {to: n1, status: 404, percent: 30%}", verdict: "pass"},
		{switches: "closes-idle", fault: "for: 2s, http.lose_reply: {to: n1, percent: 10%}", verdict: "pass"},
	},
	"s3": {
		{
			switches: "has-no-conditions", fault: delayFault, verdict: "inconclusive",
			reason: "does not support conditional writes", runByDefault: true,
		},
		{switches: "finds-bucket-late", fault: killFault, verdict: "pass"},
	},
	"http": {
		{switches: "has-no-conditions", fault: delayFault, verdict: "inconclusive", reason: "target.client.http.cas"},
		{switches: "drops-with-page", fault: delayFault, verdict: "inconclusive", reason: "a write is missing"},
		{switches: "commits-with-page", fault: delayFault, verdict: "pass"},
		{switches: "finds-bucket-late", fault: killFault, verdict: "pass"},
	},
}

// objectStoreVariants returns the test cases of the object store with each of its clients.
func objectStoreVariants() (all []storeVariant) {
	for _, client := range slices.Sorted(maps.Keys(objectClients)) {
		for _, v := range slices.Concat(objectVariants["both"], objectVariants[client]) {
			v.group, v.workload = "objects-"+client, "kv"
			v.overrides = slices.Concat([]string{
				"target.command=./brokenstore objects {ip}:7000 {data} " + v.switches,
				"target.client=" + objectClients[client],
				"workload.mix={get: 40%, put: 20%, cas: 30%, delete: 10%}",
				"workload.keys.count=20",
				"workload.load.rate=200/s",
			}, v.overrides)
			all = append(all, v)
		}
	}
	return all
}
