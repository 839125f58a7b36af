// Package testkit groups the helpers of tests. The product does not import them.
package testkit
