// Package sharing groups the packages that decide what leaves a site: labels, audiences, the files of a policy, and the
// outbox.
package sharing
