// Package exampletest runs the shipped examples on several builds of the stores that they use.
//
//	sudo make test-examples                                             everything
//	sudo make test-examples SOURCE=conda-forge EXAMPLE=postgresql/txn   both are regular expressions
//
// .ci/test-examples installs the stores and starts TestExamples, which is skipped otherwise. The runs stay in
// runs/examples. A new example needs a row in the table of examples_test.go.
package exampletest
