<?xml version="1.0"?>
<!-- What pulumi-libvirt cannot say of a domain that is a container: the provider knows VMs. components/stylesheet.py sets
     the variables of a node. -->
<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
  <xsl:output omit-xml-declaration="yes" indent="yes"/>
  <xsl:variable name="uuid"/>
  <xsl:variable name="stack"/>
  <xsl:variable name="node"/>
  <xsl:variable name="image"/>
  <!-- The names of the network cards, in their order, each filled up with spaces to 16 characters. -->
  <xsl:variable name="cards"/>
  <xsl:variable name="taps"/>

  <xsl:template match="node()|@*">
    <xsl:copy><xsl:apply-templates select="node()|@*"/></xsl:copy>
  </xsl:template>

  <!-- From the metadata the hypervisor mounts the container's root before each start. -->
  <xsl:template match="/domain">
    <xsl:copy>
      <xsl:apply-templates select="@*"/>
      <xsl:apply-templates select="name"/>
      <uuid><xsl:value-of select="$uuid"/></uuid>
      <metadata>
        <halab:owner xmlns:halab="urn:halab:owner" stack="{$stack}" node="{$node}">
          <halab:root path="{devices/filesystem[target/@dir='/']/source/@dir}" image="{$image}"
                      shared="{devices/filesystem[target/@dir='/srv/halab-shared']/source/@dir}"
                      seed="{devices/disk[serial='cloudinit']/source/@file}"/>
        </halab:owner>
      </metadata>
      <xsl:apply-templates select="memory|vcpu"/>
      <os>
        <type>exe</type>
        <init>/usr/local/lib/halab/container-init</init>
      </os>
      <!-- Above the ids that /etc/subuid hands out. All nodes have the same, since they share files. -->
      <idmap>
        <uid start="0" target="1879048192" count="65536"/>
        <gid start="0" target="1879048192" count="65536"/>
      </idmap>
      <features><privnet/></features>
      <on_poweroff>destroy</on_poweroff>
      <on_reboot>restart</on_reboot>
      <on_crash>destroy</on_crash>
      <devices>
        <emulator>/etc/libvirt/hooks/container/start.sh</emulator>
        <xsl:if test="$taps = 'yes'">
          <hostdev mode="capabilities" type="misc"><source><char>/dev/net/tun</char></source></hostdev>
        </xsl:if>
        <xsl:apply-templates select="devices/filesystem|devices/interface|devices/console"/>
      </devices>
    </xsl:copy>
  </xsl:template>

  <xsl:template match="/domain/devices/interface">
    <xsl:copy>
      <xsl:apply-templates select="@*|mac|source"/>
      <guest dev="{normalize-space(substring($cards, 16 * count(preceding-sibling::interface) + 1, 16))}"/>
    </xsl:copy>
  </xsl:template>
</xsl:stylesheet>
