// Package loadmetrics measures the clients' operations: latency, throughput, errors and downtime.
//
// [NewSource] serves the queries of expectations, and table.go fills the result's tables. unsent.go accounts for the
// requests that were due but never sent, and turns.go for the time in which a compared run had the load.
package loadmetrics
