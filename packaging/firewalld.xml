<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>clusd</short>
  <description>A node of a clusd failover cluster: heartbeats, the database, clusctl and the console. It does not include the ports of clustered applications.</description>
  <port protocol="tcp" port="135"/>
  <port protocol="tcp" port="3343"/>
  <port protocol="udp" port="3343"/>
  <port protocol="tcp" port="3344"/>
  <port protocol="tcp" port="3346"/>
  <port protocol="tcp" port="3347"/>
</service>
