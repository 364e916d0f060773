// Package busyhost tests that verdicts hold on a busy host. It has only tests.
//
// The scenarios in testdata/clear meet or miss their limit by a factor of 2 or more. Those in testdata/marginal lie
// within 20 % of it, or near saturation. A file's name begins with its verdict on a quiet host.
package busyhost
