// Package mesh groups the packages that connect sites and describe their links: enrolment, the roster, the choice of a
// hub, the discovery of functions, and findings.
package mesh
