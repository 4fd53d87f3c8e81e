// The Chinese text of this folder, and what several folders share.

export default {
  "the console does not respond": "控制台没有响应",
  "Loading…": "加载中…",
  "Current": "当前",
  "History": "历史",
  "Znode": "节点",
  "Showing {shown} of {total}.": "共 {total} 项，显示 {shown} 项。",
  "Session": "会话",
  "Identities": "身份",
  "Sessions": "会话",
  "read-only": "只读",
  "Writes/s": "写入/秒",
  "Client": "客户端",
  "Ensemble: {name}": "集群：{name}",
  "Cancel": "取消",
  "Close": "关闭",
  "Stop": "停止",
  "Back": "返回",
  "Discard your changes?": "要放弃所做的修改吗？",
  "the znode {path} does not exist": "节点 {path} 不存在",
};
