<?xml version="1.0"?>
<!-- What pulumi-libvirt cannot say of a pool: its UUID, which is the cloud's id. -->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:output omit-xml-declaration="yes" indent="yes"/>
  <xsl:variable name="uuid"/>

  <xsl:template match="node()|@*">
    <xsl:copy><xsl:apply-templates select="node()|@*"/></xsl:copy>
  </xsl:template>
  <xsl:template match="/pool/name">
    <xsl:copy-of select="."/>
    <uuid><xsl:value-of select="$uuid"/></uuid>
  </xsl:template>
</xsl:stylesheet>
