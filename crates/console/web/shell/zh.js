// The Chinese text of this folder.

export default {
  "This page does not exist": "页面不存在",
  "Sign in to {name}": "登录 {name}",
  "Sign in": "登录",
  "Your session": "当前会话",
  "ZooKeeper accepts any digest password. A wrong one only matches no ACL.":
    "ZooKeeper 接受任何 digest 密码。密码错误时，只是无法匹配 ACL。",
  "password not verified": "密码未经验证",
  "Scheme": "认证方式",
  "User": "用户",
  "Password": "密码",
  "Signing in deletes the ephemeral znodes of this session.": "登录会删除当前会话的临时节点。",
  "Signing out deletes the ephemeral znodes of this session.": "退出登录会删除当前会话的临时节点。",
  "Sign out": "退出登录",
  "Access token": "访问令牌",
  "The token is in the address that rookeeper console printed.": "令牌包含在 rookeeper console 输出的地址中。",
  "Token": "令牌",
  "Continue": "继续",
  "Ensemble": "当前集群",
  "Disconnected from ZooKeeper; reconnecting. What is shown may be out of date.":
    "与 ZooKeeper 的连接已断开，正在重连。显示的内容可能已过时。",
  "Cannot connect to ZooKeeper; retrying.": "无法连接 ZooKeeper，正在重试。",
  "The server requires authentication. Sign in to continue.": "服务器要求认证，请先登录。",
  "The server has no quorum and is in read-only mode. What is shown may be out of date.":
    "集群中可用的投票成员未达到半数以上，服务器处于只读模式。显示的内容可能已过时。",
  "Cluster": "集群",
  "Tree": "节点树",
  "Search": "搜索",
  "Recipes": "Recipes",
  "Switch language": "切换语言",
  "The console closed your session. Sign in again.": "控制台已关闭你的会话，请重新登录。",
  "{problem}. Retrying.": "{problem}。正在重试。",
  "Not found": "未找到",
  "Switch theme": "切换主题",
};
