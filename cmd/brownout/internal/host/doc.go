// Package host has the commands that act on this host without judging a run. up, try, ls, enter, fault, pcap, probe
// and down work with a long-running cluster. doctor, calibrate, target and clean check and prepare the host.
package host
