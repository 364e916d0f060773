package sqldb

import (
	"fmt"
	"slices"
	"testing"

	"brownout/internal/dev/doctest"
)

func TestGeneratedDocsListTheErrorsThatMeanNotApplied(t *testing.T) {
	row := func(action string, classes ...errorClass) string {
		return doctest.TableRow(codesOf(postgresErrorClasses, "SQLSTATE", classes), codesOf(mysqlErrorClasses, "Error", classes), action)
	}

	table := doctest.TableHeader("`postgres`", "`mysql`", "the client") +
		row("sends the write again", classReadOnly, classNoTable) +
		row("records an abort, as it does for MySQL's states 40000 and 40001", classConflict) +
		row("records a failure", classDenied)
	doctest.CheckGenerated(t, "../../../docs/reference/clients.md", "sql-errors", table)
}

// codesOf lists the error codes that have one of the given classes, as the driver prints them.
func codesOf[Code comparable](classOf map[Code]errorClass, prefix string, classes []errorClass) string {
	var codes []string
	for code, class := range classOf {
		if slices.Contains(classes, class) {
			codes = append(codes, fmt.Sprint(prefix, " ", code))
		}
	}
	slices.Sort(codes)
	return doctest.CodeSpans(codes...)
}
