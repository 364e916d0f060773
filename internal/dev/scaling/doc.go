// Package scaling has the benchmark that runs each command on a usual input and on one of ten times its size. It prints
// the table of docs/evidence/accuracy.md. The rows with recorded runs need root.
//
//	make bench BENCH=Commands PKG=./internal/dev/scaling
//
// It measures bin/brownout, or the binary that the environment variable BROWNOUT names.
package scaling
