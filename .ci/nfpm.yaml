name: brownout
arch: ${PACKAGE_ARCH}
platform: linux
version: ${PACKAGE_VERSION}
version_schema: none
section: devel
priority: optional
maintainer: The brownout maintainers <maintainers@example.invalid>
description: |
  Chaos and fault-injection testbed for replicated stores.
  Makes a replicated store slow on purpose, proves what held, and names what
  slowed it down.
license: Apache-2.0
contents:
  - {src: dist/root/usr/, dst: /usr, type: tree}
  - {src: CHANGELOG.md, dst: /usr/share/doc/brownout/CHANGELOG.md}
  - {src: LICENSE, dst: /usr/share/doc/brownout/LICENSE}
  - {src: NOTICE, dst: /usr/share/doc/brownout/NOTICE}
