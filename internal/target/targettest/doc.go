// Package targettest provides the tests that all targets share, such as a failover under load.
package targettest
