// Package targettest has the test that every target shares: a failover under load.
package targettest
