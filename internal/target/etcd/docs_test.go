package etcd

import (
	"testing"

	"brownout/internal/dev/doctest"
	"brownout/internal/target/client"
)

func TestGeneratedDocsListTheErrorsThatMeanNotApplied(t *testing.T) {
	texts := map[client.Result][]string{}
	for _, r := range refusals {
		texts[r.result] = append(texts[r.result], r.text)
	}

	table := doctest.TableHeader("`etcd`: the message starts with", "the client") +
		doctest.TableRow(doctest.CodeSpans(texts[client.NotApplied]...), "sends the write again") +
		doctest.TableRow(doctest.CodeSpans(texts[client.Refused]...), "records a failure")
	doctest.CheckGenerated(t, "../../../docs/reference/clients.md", "etcd-errors", table)
}
