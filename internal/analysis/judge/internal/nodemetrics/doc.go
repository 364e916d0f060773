// Package nodemetrics measures the nodes from their telemetry.
//
// series.go evaluates a query on any series. lag.go reads when a replica was behind its leader, catch_up.go how long
// it took to catch up, and replication.go decides whether it is stuck.
package nodemetrics
