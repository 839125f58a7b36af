// Package testkit groups the helpers of tests that other modules do not need. The product does not import them.
package testkit
