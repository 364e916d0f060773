// Package tcpdiag reads the kernel's state of each TCP connection in a network namespace: round-trip time,
// retransmissions, and unacknowledged and unsent data. It gets the data that ss -ti prints through sock_diag(7),
// without starting a process or keeping a thread in the namespace.
//
// The state is read ten times a second for every node, so the package parses only the fields that brownout uses.
package tcpdiag
