// Package etcd runs etcd 3.5 to 3.7 and implements its client. The client uses etcd's gRPC definitions but not its
// client library, whose automatic retries would hide the outcome of each attempt.
package etcd
