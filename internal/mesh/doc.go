// Package mesh groups the packages that connect sites and describe their links: enrolment, the authority, keys, the
// roster, the choice of a hub, the discovery of functions, findings, and the problems of sites.
package mesh
