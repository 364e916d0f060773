package redis

import (
	"maps"
	"slices"
	"testing"

	"brownout/internal/dev/doctest"
	"brownout/internal/target/client"
)

func TestGeneratedDocsListTheErrorsThatMeanNotApplied(t *testing.T) {
	codes := map[client.Result][]string{}
	for _, code := range slices.Sorted(maps.Keys(errorResults)) {
		codes[errorResults[code]] = append(codes[errorResults[code]], code)
	}

	table := doctest.TableHeader("`redis`: the reply starts with", "the client") +
		doctest.TableRow(doctest.CodeSpans(codes[client.Redirected]...), "sends the write to the primary") +
		doctest.TableRow(doctest.CodeSpans(append(codes[client.NotApplied], "ERR max number of clients")...), "sends it again") +
		doctest.TableRow(doctest.CodeSpans(slices.Concat(codes[client.Refused], refusalPrefixes)...), "records a failure")
	doctest.CheckGenerated(t, "../../../docs/reference/clients.md", "redis-errors", table)
}
